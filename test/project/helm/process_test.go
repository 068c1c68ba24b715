//go:build integration && linux

package helm

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

func TestProcesses(t *testing.T) {
	t.Parallel()
	binary := filepath.Join(t.TempDir(), "leased")
	build := exec.CommandContext(t.Context(), "go", "build", "-o", binary, "../../../cmd/leased")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for name, test := range map[string]func(*testing.T, *kubelet){
		"lifecycle": testLifecycle, "manifests": testManifests, "plaintext": testPlaintext,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newKubelet(t, binary))
		})
	}
}

// release is an installation of testdata/full.yaml.
type release struct {
	*kubelet
	upstream, virtualKey string
	used                 int // of the budget "api"
}

func newRelease(t *testing.T, k *kubelet) *release {
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("Authorization"); got != "Bearer provider-key" {
			t.Errorf("the provider got the credentials %q", got)
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"usage": {"prompt_tokens": 3, "completion_tokens": 4}}`)
	}))
	t.Cleanup(provider.Close)
	k.createSecret("provider-keys", map[string]string{"openai": "provider-key"})
	return &release{kubelet: k, upstream: provider.URL}
}

func (r *release) upgrade(args ...string) {
	r.t.Helper()
	r.apply(r.render("leased", append([]string{fullValues, "--namespace", namespace,
		"--set=gateway.config.deployments[0].upstream=" + r.upstream}, args...)...))
}

// post calls a Service, and verifies its certificate.
func (r *release) post(name, path, token, body string) (string, error) {
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: name + "." + namespace + ".svc"}
	config.RootCAs.AppendCertsFromPEM([]byte(r.data("Secret", "leased-node-tls", "ca.crt")))
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: config}, Timeout: hangTimeout}
	defer client.CloseIdleConnections()
	service := r.object("Service", name).Spec
	address := r.address(fmt.Sprint(service.Selector["app"], "-0"),
		strconv.Itoa(service.Ports[0].Port))
	return request(r.t, client, http.MethodPost, "https://"+address+path, token, body)
}

// wantServing checks the members, the chart test, the gateway, and the exact usage at the agent.
func (r *release) wantServing(voters int) {
	r.t.Helper()
	r.wantVoters(voters)
	r.complete(r.object("Pod", "leased-test"))
	eventually(r.t, "the gateway", func() error {
		_, err := r.post("leased-gateway", "/v1/chat/completions", r.virtualKey,
			`{"model": "m", "max_tokens": 9, "messages": [{"role": "user", "content": "hi"}]}`)
		return err
	})
	var out string
	failed := -1 // an attempt that times out may have been charged
	eventually(r.t, "the agent", func() (err error) {
		failed++
		out, err = r.post("leased-agent", "/v1/check", r.data("Secret", "leased-tokens", "web"),
			`{"budget": "api"}`)
		return err
	})
	var decision struct{ Limit, Remaining int }
	check(r.t, json.Unmarshal([]byte(out), &decision))
	used := decision.Limit - decision.Remaining
	if decision.Limit != 100 || used <= r.used || used > r.used+1+failed {
		r.t.Fatalf("after %d requests and %d failures: got %s", r.used, failed, out)
	}
	r.used = used
}

// cli runs a command in the first node's pod.
func (k *kubelet) cli(args ...string) string {
	k.t.Helper()
	out, err := k.exec("leased-0", args...)
	check(k.t, err)
	return out
}

func (k *kubelet) wantVoters(want int) {
	k.t.Helper()
	eventually(k.t, fmt.Sprint(want, " live voters and no other member"), func() error {
		out := k.cli("cluster", "members", "--output=json")
		var members []struct {
			Role  string
			Alive bool
		}
		check(k.t, json.Unmarshal([]byte(out), &members))
		ok := len(members) == want
		for _, m := range members {
			ok = ok && m.Alive && (m.Role == "voter" || m.Role == "leader")
		}
		if !ok {
			return fmt.Errorf("got %s", out)
		}
		return nil
	})
}

func (k *kubelet) loseVolume(name string) {
	k.stop(name, syscall.SIGKILL)
	check(k.t, os.RemoveAll(k.claimDir("data-"+name)))
}

// nextBackup waits for a backup that starts after the call, and returns its name.
func (k *kubelet) nextBackup() (name string) {
	k.t.Helper()
	seen := map[string]bool{}
	eventually(k.t, "a backup", func() error {
		if files, _ := filepath.Glob(k.claimDir("leased-backup") + "/leased-*.json"); len(files) > 0 {
			name = filepath.Base(files[len(files)-1])
			seen[name] = true
		}
		if len(seen) < 3 { // the second one may have been in progress
			return fmt.Errorf("got %v", seen)
		}
		return nil
	})
	return name
}

func testLifecycle(t *testing.T, k *kubelet) {
	r := newRelease(t, k)
	r.upgrade()
	r.virtualKey = strings.TrimSpace(k.cli("gateway", "key", "create", "app"))
	r.wantServing(3)
	r.wantLeastPrivilege()
	for _, name := range []string{"leased", "leased-agent", "leased-gateway", "leased-backup"} {
		port := k.object("PodMonitor", name).Spec.PodMetricsEndpoints[0].Port
		if out, err := k.get(name+"-0", port, "/metrics"); !strings.Contains(out, "\nleased_") {
			t.Errorf("the monitor of %s finds no metrics: %v", name, err)
		}
	}

	t.Log("scale up")
	r.upgrade("--set=replicas=5")
	r.wantServing(5)

	t.Log("scale down")
	r.upgrade()
	r.wantServing(3)

	t.Log("remove a token from the values")
	r.upgrade("--set-json=access.tokens=[]")
	eventually(t, "the revocation", func() error {
		_, err := r.post("leased-agent", "/v1/peek", r.data("Secret", "leased-tokens", "web"),
			`{"budget": "api"}`)
		if !strings.Contains(fmt.Sprint(err), "status 401") {
			return fmt.Errorf("want status 401: %w", err)
		}
		return nil
	})
	r.upgrade()

	t.Log("lose a volume") // this would lose the quorum if five nodes still voted
	k.loseVolume("leased-0")
	k.waitReady()
	r.wantServing(3)

	t.Log("lose all volumes, and restore")
	backup := k.nextBackup()
	for _, name := range []string{"leased-0", "leased-1", "leased-2"} {
		k.loseVolume(name)
		delete(k.pods, name)
	}
	for range 2 { // a Job may run again
		r.upgrade("--set=backup.restoreFile=" + backup)
	}
	k.cli("cluster", "resume")
	r.wantServing(3)
}

func (r *release) wantLeastPrivilege() {
	for _, name := range []string{"leased-agent-0", "leased-gateway-0", "leased-backup-0"} {
		_, err := r.exec(name, "access", "list", "--token-file=/token/token")
		wantError(r.t, err, "exit status 11")
		_, err = r.exec(name, "access", "list") // this would succeed with the node's key
		wantError(r.t, err, "token")
	}
	_, err := r.exec("leased-gateway-0", "budget", "get", "api", "--token-file=/token/token")
	wantError(r.t, err, "exit status 11")
	_, err = r.post("leased-agent", "/v1/check", "", `{"budget": "api"}`)
	wantError(r.t, err, "status 401")
	_, err = r.post("leased-gateway", "/v1/chat/completions", "", `{"model": "m"}`)
	wantError(r.t, err, "status 401")
}

func testPlaintext(t *testing.T, k *kubelet) {
	newRelease(t, k).upgrade(plaintext, "--set=replicas=5")
	k.wantVoters(5)
	k.complete(k.object("Pod", "leased-test"))

	t.Log("roll back to three nodes")
	objects := parse(t, k.render("leased", fullValues, plaintext, "--namespace", namespace))
	hook := objects[slices.IndexFunc(objects,
		func(o *object) bool { return o.Metadata.Name == "leased-scale-down" })]
	k.complete(hook)
	eventually(t, "three voters", func() error { // the removed nodes still run
		if out := k.cli("cluster", "members", "-o=json"); strings.Count(out, `"voter"`) != 2 {
			return fmt.Errorf("got %s", out)
		}
		return nil
	})

	t.Log("roll back at the same size without a quorum")
	delete(k.object("ConfigMap", "leased").Data, "SCALE_DOWN_FLAG")
	k.stop("leased-0", syscall.SIGKILL)
	k.stop("leased-1", syscall.SIGKILL)
	k.complete(hook)
}

// testManifests runs the plain manifests, with the Secrets that the manual creates.
func testManifests(t *testing.T, k *kubelet) {
	host := "leased." + namespace + ".svc"
	k.run(k.binary, "cert", "--out", k.dir+"/certs", "*."+host)
	files := map[string]string{}
	for _, name := range []string{"ca.crt", "tls.crt", "tls.key"} {
		files[name] = readFile(t, filepath.Join(k.dir, "certs", host, name))
	}
	token := strings.Repeat("a", 64)
	k.createSecret("leased-node", files)
	k.createSecret("leased-tokens", map[string]string{"admin": token, "backup": token + "b"})
	k.createSecret("leased-client", map[string]string{"ca.crt": files["ca.crt"], "token": token})
	k.apply(readFile(t, deploy+"kubernetes.yaml"))
	k.wantVoters(3)

	app := parse(t, readFile(t, deploy+"sidecar.yaml"))[0].Spec.Template
	sidecar := app.Spec.InitContainers[0]
	sidecar.Args = append(sidecar.Args, "--http-listen=:8080", "--listen=:8081") // map the defaults
	app.Spec.Containers = []container{sidecar}
	k.startPod("app-0", app)
	k.waitReady()
	eventually(t, "the sidecar", func() error {
		_, err := request(t, http.DefaultClient, http.MethodGet,
			"http://"+k.address("app-0", "8080")+"/readyz", "", "")
		return err
	})
}
