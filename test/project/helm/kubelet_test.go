//go:build integration && linux

package helm

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

const namespace, podIP = "team-a", "127.0.0.1"

// kubelet stands in for Kubernetes, and runs containers as processes. It changes two things in
// their arguments and environment: a mount path becomes a directory, and a pod's port becomes a
// loopback port.
type kubelet struct {
	sandbox
	binary    string
	objects   map[string]*object // by kind/name
	addresses map[string]string  // by pod:port
	pods      map[string]*pod    // those of StatefulSets and Deployments, by name
}

// pod has one long-running container.
type pod struct {
	*process
	template podTemplate
}

func newKubelet(t *testing.T, binary string) *kubelet {
	return &kubelet{newSandbox(t), binary, map[string]*object{}, map[string]string{},
		map[string]*pod{}}
}

// apply stops and starts pods to match a manifest, runs its Job, and waits for all probes. It keeps
// existing Secrets, as the chart's lookup does. It fails if a running pod would be restarted.
func (k *kubelet) apply(manifest string) {
	k.t.Helper()
	objects, want := parse(k.t, manifest), map[string]podTemplate{}
	for _, o := range objects {
		if key := o.Kind + "/" + o.Metadata.Name; o.Kind != "Secret" || k.objects[key] == nil {
			k.objects[key] = o
		}
		if o.Kind == "StatefulSet" && o.Spec.PodManagementPolicy != "Parallel" {
			k.t.Fatal("the first node would wait for pods that start only once it is ready")
		}
		for i := range o.Spec.Replicas {
			name, template := fmt.Sprint(o.Metadata.Name, "-", i), o.Spec.Template
			for _, claim := range o.Spec.VolumeClaimTemplates {
				template.Spec.Volumes = append(slices.Clone(template.Spec.Volumes), volume{
					Name:                  claim.Metadata.Name,
					PersistentVolumeClaim: &struct{ ClaimName string }{claim.Metadata.Name + "-" + name},
				})
			}
			want[name] = template
		}
	}
	for name, p := range k.pods {
		if template, ok := want[name]; !ok {
			k.stop(name, syscall.SIGTERM)
			delete(k.pods, name)
		} else if !reflect.DeepEqual(template, p.template) {
			k.t.Fatalf("the change restarts pod %s", name)
		}
	}
	for name, template := range want {
		if k.pods[name] == nil {
			k.startPod(name, template)
		}
	}
	for _, o := range objects {
		if o.Kind == "Job" && o.Metadata.Annotations["helm.sh/hook"] == "" {
			k.complete(o)
		}
	}
	k.waitReady()
}

func (k *kubelet) startPod(name string, template podTemplate) {
	s, args := k.prepare(name, template.Spec, template.Spec.Containers[0])
	k.pods[name] = &pod{s.start(k.binary, args...), template}
}

func (k *kubelet) stop(name string, signal os.Signal) {
	check(k.t, k.pods[name].cmd.Process.Signal(signal))
	<-k.pods[name].done
}

// complete runs the containers of a Job or Pod in order. Each must succeed at its first attempt,
// except that the leader refuses a removal while another node is late with one heartbeat.
func (k *kubelet) complete(o *object) {
	k.t.Helper()
	spec := o.Spec.Template.Spec
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		s, args := k.prepare(o.Metadata.Name, spec, c)
		eventually(k.t, "container "+c.Name, func() error {
			_, err := s.try(k.binary, args...)
			if err != nil && !strings.Contains(err.Error(), "the cluster would lose quorum") {
				k.t.Fatalf("container %s: %v", c.Name, err)
			}
			return err
		})
	}
}

// exec runs the binary in a pod's environment, like "kubectl exec".
func (k *kubelet) exec(name string, args ...string) (string, error) {
	spec := k.pods[name].template.Spec
	c := spec.Containers[0]
	c.Args = slices.Concat(args, []string{"--timeout=1m"})
	s, args := k.prepare(name, spec, c)
	return s.try(k.binary, args...)
}

// waitReady restarts the containers that have exited, and waits for all probes.
func (k *kubelet) waitReady() {
	k.t.Helper()
	const maxRestarts = 3
	for _, name := range slices.Sorted(maps.Keys(k.pods)) {
		c, restarts := k.pods[name].template.Spec.Containers[0], 0
		for _, p := range []*probe{c.StartupProbe, c.LivenessProbe, c.ReadinessProbe} {
			if p == nil {
				continue
			}
			eventually(k.t, name, func() error {
				if k.pods[name].exited() {
					if restarts++; restarts > maxRestarts {
						k.t.Fatalf("pod %s keeps exiting", name)
					}
					if strings.Contains(name, "gateway") {
						k.t.Errorf("pod %s did not wait for the setup Job", name)
					}
					k.t.Logf("restarting pod %s", name)
					k.startPod(name, k.pods[name].template)
				}
				_, err := k.get(name, p.HTTPGet.Port, p.HTTPGet.Path)
				return err
			})
		}
	}
}

func (k *kubelet) get(name, portName, path string) (string, error) {
	for _, port := range k.pods[name].template.Spec.Containers[0].Ports {
		if port.Name == portName {
			url := "http://" + k.address(name, strconv.Itoa(port.ContainerPort)) + path
			return request(k.t, &http.Client{Timeout: hangTimeout}, http.MethodGet, url, "", "")
		}
	}
	return "", fmt.Errorf("pod %s has no port %q", name, portName)
}

func (k *kubelet) address(name, port string) string {
	key := name + ":" + port
	if k.addresses[key] == "" {
		k.addresses[key] = reserveAddress(k.t)
	}
	return k.addresses[key]
}

var (
	podAddress = regexp.MustCompile(`^(([\w-]+)-\d)\.([\w-]+)\.` + namespace + `\.svc(?::(\d+))?$`)
	hostLike   = regexp.MustCompile(`:\d+$|\.svc|\$\(`)
	// argumentPart matches a flag's name, or one of its values.
	argumentPart = regexp.MustCompile(`[^=,]+`)
)

// resolve maps an address to loopback if the cluster's DNS would have it before the pod is ready.
// Any other address fails the test, and other text is unchanged.
func (k *kubelet) resolve(name, text string) string {
	if port, ok := strings.CutPrefix(text, ":"); ok {
		return k.address(name, port)
	}
	if port, ok := strings.CutPrefix(text, "["+podIP+"]:"); ok {
		return strings.Replace(k.address(name, port), podIP, "["+podIP+"]", 1)
	}
	m := podAddress.FindStringSubmatch(text)
	if m == nil {
		if hostLike.MatchString(text) {
			k.t.Fatalf("%s is not the address of a pod", text)
		}
		return text
	}
	set, service := k.object("StatefulSet", m[2]).Spec, k.object("Service", m[3]).Spec
	if set.ServiceName != m[3] || service.ClusterIP != "None" || !service.PublishNotReadyAddresses ||
		service.Selector["app"] != set.Template.Metadata.Labels["app"] {
		k.t.Fatalf("%s would not resolve", text)
	}
	if m[4] == "" {
		return podIP
	}
	return k.address(m[1], m[4])
}

// prepare mounts a container's volumes, and returns its environment and arguments.
func (k *kubelet) prepare(name string, spec podSpec, c container) (s sandbox, args []string) {
	mounts := map[string]string{}
	for _, m := range c.VolumeMounts {
		i := slices.IndexFunc(spec.Volumes, func(v volume) bool { return v.Name == m.Name })
		if i < 0 {
			k.t.Fatalf("pod %s has no volume %s", name, m.Name)
		}
		mounts[m.MountPath] = k.mount(spec.Volumes[i])
	}
	var variables []string // only earlier variables are expanded, as in Kubernetes
	translate := func(text string) string {
		text = strings.NewReplacer(variables...).Replace(text)
		return argumentPart.ReplaceAllStringFunc(text, func(part string) string {
			for path, dir := range mounts {
				if strings.HasPrefix(part+"/", path+"/") {
					return dir + part[len(path):]
				}
			}
			if filepath.IsAbs(part) {
				k.t.Fatalf("pod %s: %s is on no volume", name, part)
			}
			return k.resolve(name, part)
		})
	}
	// The root file system is read-only.
	s = sandbox{k.t, k.dir, []string{"TMPDIR=" + cmp.Or(mounts["/tmp"], k.dir+"/missing")}}
	for _, from := range c.EnvFrom {
		for key, value := range k.object("ConfigMap", from.ConfigMapRef.Name).Data {
			variables = append(variables, "$("+key+")", value)
		}
	}
	for _, e := range c.Env {
		value := translate(k.envValue(name, c, e))
		s.env, variables = append(s.env, e.Name+"="+value), append(variables, "$("+e.Name+")", value)
	}
	for _, arg := range c.Args {
		if arg != "$(SCALE_DOWN_FLAG)" || slices.Contains(variables, arg) { // it may be undefined
			arg = translate(arg)
		}
		args = append(args, arg)
	}
	return s, args
}

func (k *kubelet) envValue(name string, c container, e envVar) string {
	switch from := e.ValueFrom; {
	case from.FieldRef != nil:
		fields := map[string]string{
			"metadata.name": name, "metadata.namespace": namespace, "status.podIP": podIP,
		}
		return fields[from.FieldRef.FieldPath]
	case from.ResourceFieldRef != nil:
		return c.Resources.Limits[strings.TrimPrefix(from.ResourceFieldRef.Resource, "limits.")] + "B"
	case from.ConfigMapKeyRef != nil:
		return k.data("ConfigMap", from.ConfigMapKeyRef.Name, from.ConfigMapKeyRef.Key)
	case from.SecretKeyRef != nil:
		return k.data("Secret", from.SecretKeyRef.Name, from.SecretKeyRef.Key)
	}
	return e.Value
}

func (k *kubelet) claimDir(claim string) string { return filepath.Join(k.dir, "claims", claim) }

// mount returns a directory with a volume's files.
func (k *kubelet) mount(v volume) string {
	if v.PersistentVolumeClaim != nil {
		dir := k.claimDir(v.PersistentVolumeClaim.ClaimName)
		check(k.t, os.MkdirAll(dir+"/lost+found", 0o755)) // as on a new ext4 volume
		return dir
	}
	dir := k.t.TempDir()
	for _, v := range append([]volume{v}, v.Projected.Sources...) {
		for kind, source := range map[string]*volumeSource{"Secret": v.Secret, "ConfigMap": v.ConfigMap} {
			if source == nil {
				continue
			}
			name, items := cmp.Or(source.SecretName, source.Name), source.Items
			if items == nil {
				for key := range k.object(kind, name).Data {
					items = append(items, struct{ Key, Path string }{key, key})
				}
			}
			for _, item := range items {
				writeFile(k.t, dir+"/..data/"+item.Path, k.data(kind, name, item.Key))
				check(k.t, os.Symlink("..data/"+item.Path, dir+"/"+item.Path))
			}
		}
	}
	return dir
}

func (k *kubelet) object(kind, name string) *object {
	o := k.objects[kind+"/"+name]
	if o == nil {
		k.t.Fatalf("there is no %s %s", kind, name)
	}
	return o
}

func (k *kubelet) data(kind, name, key string) string {
	value, ok := k.object(kind, name).Data[key]
	if !ok {
		k.t.Fatalf("%s %s has no key %s", kind, name, key)
	}
	if kind != "Secret" {
		return value
	}
	data, err := base64.StdEncoding.DecodeString(value)
	check(k.t, err)
	return string(data)
}

func (k *kubelet) createSecret(name string, data map[string]string) {
	o := &object{Data: map[string]string{}}
	for key, value := range data {
		o.Data[key] = base64.StdEncoding.EncodeToString([]byte(value))
	}
	k.objects["Secret/"+name] = o
}
