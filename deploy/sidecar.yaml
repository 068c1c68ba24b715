# An application with an agent as its sidecar, for the cluster of kubernetes.yaml:
#
#   kubectl apply -n prod -f deploy/sidecar.yaml
#
# First set the images, and create the Secret leased-client with ca.crt and either a token or tls.crt
# and tls.key. The application calls http://127.0.0.1:8080. Needs Kubernetes 1.29 or later.
# See docs/operations/kubernetes.md.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: app
spec:
  replicas: 3
  selector:
    matchLabels: {app: app}
  template:
    metadata:
      labels: {app: app}
    spec:
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        # With this restart policy, the agent starts before the application and stops after it.
        - name: leased
          image: localhost/leased:0.6.0
          imagePullPolicy: IfNotPresent
          restartPolicy: Always
          args:
            - agent
            - --endpoints=leased-0.leased.$(NAMESPACE).svc:7101,leased-1.leased.$(NAMESPACE).svc:7101,leased-2.leased.$(NAMESPACE).svc:7101
            - --tls-dir=/etc/leased/tls
            - --metrics-listen=:9090
          env:
            - name: LEASED_TOKEN
              valueFrom: {secretKeyRef: {name: leased-client, key: token, optional: true}}
            # The namespace of the cluster.
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          ports:
            - {name: metrics, containerPort: 9090}
          # There is no readiness probe, so an outage of the cluster does not stop the pod's traffic.
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 1
            failureThreshold: 30
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: tls, mountPath: /etc/leased/tls, readOnly: true}
      containers:
        - name: app
          image: app:latest
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
      volumes:
        - name: tls
          secret: {secretName: leased-client}
