# Generated from deploy/helm by "make manifests". Do not edit.
#
# A three-node cluster with TLS, access control and hourly backups. First create the
# Secrets leased-node and leased-tokens, and load the image: see docs/operations/kubernetes.md.
#
#   kubectl apply -n prod -f deploy/kubernetes.yaml
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: leased
  labels:
    app: leased
    app.kubernetes.io/name: leased
    app.kubernetes.io/instance: "leased"
    app.kubernetes.io/component: node
spec:
  podSelector:
    matchLabels: {app: leased}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 7102}, {port: 7103}, {port: 7103, protocol: UDP}]
      from:
        - podSelector:
            matchLabels: {app: leased}
    - ports:
        - port: 7101
    - ports:
        - port: 7104
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: leased-backup
  labels:
    app: leased-backup
    app.kubernetes.io/name: leased
    app.kubernetes.io/instance: "leased"
    app.kubernetes.io/component: backup
spec:
  podSelector:
    matchLabels: {app: leased-backup}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: 9090
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: leased
  labels:
    app: leased
    app.kubernetes.io/name: leased
    app.kubernetes.io/instance: "leased"
    app.kubernetes.io/component: node
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: leased}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: leased-access
  labels:
    app: leased-access
    app.kubernetes.io/name: leased
    app.kubernetes.io/instance: "leased"
    app.kubernetes.io/component: access
data:
  access.yaml: |-
    clients:
    - name: admin
      operate: true
    - backup: true
      name: backup
  tokens: '["backup"]'
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: leased
  labels:
    app: leased
    app.kubernetes.io/name: leased
    app.kubernetes.io/instance: "leased"
    app.kubernetes.io/component: node
data:
  # In the pod template, this number would restart the nodes during a scale-down, and lose the quorum.
  replicas: "3"
  podChecksum: "fad38ac75b53624c5cbc2c8de5b7fb6b3de3519e58bc17912b7055fed0a7907f"
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: leased-backup
  labels:
    app: leased-backup
    app.kubernetes.io/name: leased
    app.kubernetes.io/instance: "leased"
    app.kubernetes.io/component: backup
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 10Gi}
---
apiVersion: v1
kind: Service
metadata:
  name: leased
  labels:
    app: leased
    app.kubernetes.io/name: leased
    app.kubernetes.io/instance: "leased"
    app.kubernetes.io/component: node
spec:
  clusterIP: None
  # The nodes must discover each other before they are ready.
  publishNotReadyAddresses: true
  selector: {app: leased}
  ports:
    - {name: api, port: 7101}
    - {name: raft, port: 7102}
    - {name: gossip, port: 7103}
    - {name: http, port: 7104}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: leased-backup
  labels:
    app: leased-backup
    app.kubernetes.io/name: leased
    app.kubernetes.io/instance: "leased"
    app.kubernetes.io/component: backup
spec:
  # Only one host can mount the volume, and a restore needs it.
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {app: leased-backup}
  template:
    metadata:
      labels:
        app: leased-backup
        app.kubernetes.io/component: backup
        app.kubernetes.io/instance: leased
        app.kubernetes.io/name: leased
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      volumes:
        - name: tls
          secret:
            secretName: "leased-node"
            defaultMode: 0440
            items: [{key: ca.crt, path: ca.crt}]
        - name: token
          secret:
            secretName: "leased-tokens"
            defaultMode: 0440
            items: [{key: backup, path: token}]
        - name: backups
          persistentVolumeClaim: {claimName: "leased-backup"}
      containers:
        - name: backup
          args:
            - cluster
            - schedule-backups
            - /backups
            - --interval=1h
            - --keep=48
            - --metrics-listen=:9090
            - --log-format=json
            - --token-file=/token/token
          image: "localhost/leased:0.6.0"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 50m
              memory: 128Mi
          env:
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: LEASED_ENDPOINTS
              value: leased-0.leased.$(NAMESPACE).svc:7101,leased-1.leased.$(NAMESPACE).svc:7101,leased-2.leased.$(NAMESPACE).svc:7101
            - {name: LEASED_TLS_DIR, value: /tls}
            - name: GOMEMLIMIT
              valueFrom: {resourceFieldRef: {resource: limits.memory}}
          volumeMounts:
            - {name: tls, mountPath: /tls, readOnly: true}
            - {name: token, mountPath: /token, readOnly: true}
            - {name: backups, mountPath: /backups}
          ports:
            - {name: metrics, containerPort: 9090}
          startupProbe:
            httpGet: {path: /metrics, port: metrics}
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /metrics, port: metrics}
            timeoutSeconds: 5
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: leased
  labels:
    app: leased
    app.kubernetes.io/name: leased
    app.kubernetes.io/instance: "leased"
    app.kubernetes.io/component: node
spec:
  replicas: 3
  serviceName: leased
  # No node is ready before the others have started.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: leased}
  template:
    metadata:
      labels:
        app: leased
        app.kubernetes.io/component: node
        app.kubernetes.io/instance: leased
        app.kubernetes.io/name: leased
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app: leased
              topologyKey: kubernetes.io/hostname
            weight: 100
      volumes:
        - name: tls
          secret:
            secretName: "leased-node"
            defaultMode: 0440
      # A graceful shutdown takes up to 15 s.
      terminationGracePeriodSeconds: 20
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: leased}
      containers:
        - name: leased
          args:
            - serve
            - --data-dir=/data
            - --bootstrap-expect=$(REPLICAS)
            - --listen=:7101
            - --raft-listen=:7102
            - --gossip-listen=:7103
            - --http-listen=:7104
            - --advertise-host=$(POD).leased.$(NAMESPACE).svc
            # Gossip resolves a name only once, when DNS may still have the previous pod's address.
            - --gossip-advertise=[$(POD_IP)]:7103
            - --join=leased-0.leased.$(NAMESPACE).svc:7103,leased-1.leased.$(NAMESPACE).svc:7103,leased-2.leased.$(NAMESPACE).svc:7103
            - --log-format=json
            - --tls-token-auth
          image: "localhost/leased:0.6.0"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            limits:
              memory: 4Gi
            requests:
              cpu: 500m
              memory: 1Gi
          env:
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: LEASED_ENDPOINTS
              value: leased-0.leased.$(NAMESPACE).svc:7101,leased-1.leased.$(NAMESPACE).svc:7101,leased-2.leased.$(NAMESPACE).svc:7101
            - {name: LEASED_TLS_DIR, value: /tls}
            - name: GOMEMLIMIT
              valueFrom: {resourceFieldRef: {resource: limits.memory}}
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: REPLICAS
              valueFrom: {configMapKeyRef: {name: leased, key: replicas}}
          volumeMounts:
            - {name: tls, mountPath: /tls, readOnly: true}
            - {name: data, mountPath: /data}
          ports:
            - {name: api, containerPort: 7101}
            - {name: raft, containerPort: 7102}
            - {name: gossip, containerPort: 7103}
            - {name: http, containerPort: 7104}
          # A node may take ten minutes to load its snapshot.
          startupProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 4
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 5Gi}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: leased-setup-1-25298f69
  labels:
    app: leased-setup
    app.kubernetes.io/name: leased
    app.kubernetes.io/instance: "leased"
    app.kubernetes.io/component: setup
spec:
  backoffLimit: 6
  template:
    metadata:
      labels:
        app: leased-setup
        app.kubernetes.io/component: setup
        app.kubernetes.io/instance: leased
        app.kubernetes.io/name: leased
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      volumes:
        - name: tls
          secret:
            secretName: "leased-node"
            defaultMode: 0440
        - name: access
          configMap: {name: leased-access}
        - name: tokens
          secret: {secretName: "leased-tokens", defaultMode: 0440}
      initContainers:
        - name: scale-down
          args:
            - cluster
            - remove
            - --raft-address=leased-4.leased.$(NAMESPACE).svc:7102,leased-3.leased.$(NAMESPACE).svc:7102
            - --timeout=10m
          image: "localhost/leased:0.6.0"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 50m
              memory: 64Mi
          env:
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: LEASED_ENDPOINTS
              value: leased-0.leased.$(NAMESPACE).svc:7101,leased-1.leased.$(NAMESPACE).svc:7101,leased-2.leased.$(NAMESPACE).svc:7101
            - {name: LEASED_TLS_DIR, value: /tls}
            - name: GOMEMLIMIT
              valueFrom: {resourceFieldRef: {resource: limits.memory}}
          volumeMounts:
            - {name: tls, mountPath: /tls, readOnly: true}
        - name: access
          args:
            - access
            - apply
            - --file=/access/access.yaml
            - --client-token=admin=/tokens/admin
            - --client-token=backup=/tokens/backup
            - --prune-tokens
            - --prune=false
            - --timeout=10m
          image: "localhost/leased:0.6.0"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 50m
              memory: 64Mi
          env:
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: LEASED_ENDPOINTS
              value: leased-0.leased.$(NAMESPACE).svc:7101,leased-1.leased.$(NAMESPACE).svc:7101,leased-2.leased.$(NAMESPACE).svc:7101
            - {name: LEASED_TLS_DIR, value: /tls}
            - name: GOMEMLIMIT
              valueFrom: {resourceFieldRef: {resource: limits.memory}}
          volumeMounts:
            - {name: tls, mountPath: /tls, readOnly: true}
            - {name: access, mountPath: /access, readOnly: true}
            - {name: tokens, mountPath: /tokens, readOnly: true}
      containers:
        - name: members
          args: [cluster, members, --timeout=10m]
          image: "localhost/leased:0.6.0"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 50m
              memory: 64Mi
          env:
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: LEASED_ENDPOINTS
              value: leased-0.leased.$(NAMESPACE).svc:7101,leased-1.leased.$(NAMESPACE).svc:7101,leased-2.leased.$(NAMESPACE).svc:7101
            - {name: LEASED_TLS_DIR, value: /tls}
            - name: GOMEMLIMIT
              valueFrom: {resourceFieldRef: {resource: limits.memory}}
          volumeMounts:
            - {name: tls, mountPath: /tls, readOnly: true}
