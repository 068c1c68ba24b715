//go:build integration && nightly && linux

package helm

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestAPIServer(t *testing.T) {
	c := startControlPlane(t)
	t.Log("validate the variants") // a violation of Pod Security in a template is a warning
	apply := []string{"apply", "--validate=strict", "--warnings-as-errors", "--filename"}
	for _, args := range variants {
		writeFile(t, c.dir+"/variant.yaml", c.render("1.variant", args...))
		c.run("kubectl", append(apply, c.dir+"/variant.yaml", "--dry-run=server")...)
	}
	t.Log("validate the manual's recovery pod")
	overrides := regexp.MustCompile(`--overrides '([^']+)'`).FindStringSubmatch(readFile(t, manual))
	c.run("kubectl", "run", "recover", "--image=leased", "--restart=Never", "--dry-run=server",
		"--override-type=strategic", "--overrides", overrides[1])
	testRelease(t, c)
	testRepairs(t, c)

	t.Log("apply the plain manifests over those of 0.3.0")
	for _, file := range []string{
		"testdata/kubernetes-0.3.0.yaml", deploy + "kubernetes.yaml", deploy + "sidecar.yaml",
	} {
		c.run("kubectl", append(apply, file)...)
		c.run("kubectl", "rollout", "status", "statefulset/leased")
	}
	c.want("pods", "app=leased", "spec.containers[0].startupProbe.httpGet.port", "http http http")
}

func testRelease(t *testing.T, c *controlPlane) {
	const nodes, all = "app=prod-leased", "app.kubernetes.io/instance=prod"
	upgrade := []string{"upgrade", "--install", "prod", chart, fullValues}
	var secrets, lastJob string
	step := func(replicas int, tag string, args ...string) string {
		t.Helper()
		t.Log("helm", args)
		out := c.run("helm", append(args, "--wait", "--wait-for-jobs")...)
		c.want("pods", nodes, "spec.containers[0].image",
			strings.Join(slices.Repeat([]string{"localhost/leased:" + tag}, replicas), " "))
		c.want("pdb", nodes, "status.disruptionsAllowed", "1")
		c.want("jobs", all, "status.succeeded", "1")
		job, got := c.get("jobs", all, "metadata.uid"), c.get("secrets", all, "data")
		if job == lastJob {
			t.Error("the setup Job did not run again")
		}
		if got == "" || secrets != "" && got != secrets {
			t.Error("the certificates or tokens have changed")
		}
		secrets, lastJob = got, job
		return out
	}
	step(3, "a", append(upgrade, "--set=image.tag=a")...)
	c.run("helm", "test", "prod")
	pods := c.get("pods", nodes, "metadata.uid")
	step(5, "a", append(upgrade, "--set=image.tag=a,replicas=5")...)
	if notes := step(3, "a", append(upgrade, "--set=image.tag=a")...); !strings.Contains(notes,
		"data-prod-leased-4") {
		t.Errorf("the notes do not name the unused volumes:\n%s", notes)
	}
	c.want("pods", nodes, "metadata.uid", pods) // scaling restarts no node

	_, err := c.try("helm", append(upgrade, "--set=replicas=5")...)
	wantError(t, err, "kubectl delete pvc")
	c.run("kubectl", "delete", "pvc", "data-prod-leased-3", "data-prod-leased-4")
	secrets = "" // disabling the agent replaces its token
	step(5, "b", append(upgrade, "--set=image.tag=b,replicas=5,agent.enabled=false")...)
	step(3, "a", "rollback", "prod")

	claims := c.get("pvc", "app", "metadata.uid")
	c.run("helm", "uninstall", "prod", "--wait")
	c.want("pods", nodes, "metadata.name", "")
	step(3, "a", append(upgrade, "--set=image.tag=a,backup.restoreFile=backup.json")...)
	c.want("pvc", "app", "metadata.uid", claims)

	testRotation(t, c, upgrade)
}

// testRotation checks that a rollback restores no certificate or token.
func testRotation(t *testing.T, c *controlPlane, upgrade []string) {
	const cert, tokens = "app=prod-leased-node-tls", "app=prod-leased-tokens"
	c.run("helm", upgrade...)
	ca, key := c.get("secrets", cert, `data.ca\.crt`), c.get("secrets", cert, `data.tls\.key`)
	admin, web := c.get("secrets", tokens, "data.admin"), c.get("secrets", tokens, "data.web")
	agent := c.get("secrets", tokens, "data.agent")

	t.Log("renew the node certificate, remove a token, disable the agent, and roll back")
	c.run("kubectl", "delete", "secret", "prod-leased-node-tls")
	c.run("helm", append(upgrade, "--set-json=access.tokens=[]", "--set=agent.enabled=false")...)
	c.run("helm", "rollback", "prod")
	c.want("secrets", cert, `data.ca\.crt`, ca)
	c.want("secrets", tokens, "data.admin", admin)
	if got := c.get("secrets", cert, `data.tls\.key`); got == key || got == "" {
		t.Error("the node's key is not new")
	}
	if got := c.get("secrets", tokens, "data.web"); got == web || got == "" {
		t.Error("the removed token is not replaced")
	}
	if got := c.get("secrets", tokens, "data.agent"); got == agent || got == "" {
		t.Error("the token of the disabled agent is not replaced")
	}

	t.Log("revoke the agent's token with a rollback, and enable the agent again")
	agent = c.get("secrets", tokens, "data.agent")
	c.run("helm", "rollback", "prod")
	c.run("helm", upgrade...)
	if got := c.get("secrets", tokens, "data.agent"); got == agent || got == "" {
		t.Error("the token that the rollback has revoked is not replaced")
	}

	t.Log("refuse to replace lost tokens, unless their Secret is created empty")
	c.run("kubectl", "delete", "secret", "prod-leased-tokens")
	_, err := c.try("helm", upgrade...)
	wantError(t, err, "prod-leased-tokens is missing")
	c.run("kubectl", "create", "secret", "generic", "prod-leased-tokens")
	c.run("helm", upgrade...)
	if got := c.get("secrets", tokens, "data.admin"); got == admin || got == "" {
		t.Error("the admin token is not new")
	}
}

// testRepairs checks the upgrades that the chart refuses, and the manual's steps that use kubectl.
func testRepairs(t *testing.T, c *controlPlane) {
	const name, nodes = "repair-leased", "app=repair-leased"
	upgrade := func(values string, args ...string) error {
		_, err := c.try("helm",
			append([]string{"upgrade", "--install", "repair", chart, "--set", values}, args...)...)
		return err
	}
	setReady := func(status string) {
		c.run("kubectl", "patch", "pod", name+"-1", "--subresource=status", "--patch",
			`{"status": {"conditions": [{"type": "Ready", "status": "`+status+`"}]}}`)
	}
	setPartition := func(ordinal string) {
		c.run("kubectl", "patch", "statefulset", name, "--patch",
			`{"spec": {"updateStrategy": {"rollingUpdate": {"partition": `+ordinal+`}}}}`)
	}
	t.Log("refuse a scale-down that would lose the quorum")
	check(t, upgrade("replicas=5", "--wait"))
	wantError(t, upgrade("replicas=3,image.tag=next"), "also restarts the nodes")
	setReady("False")
	wantError(t, upgrade("replicas=3"), "must be ready")
	setReady("True")
	setPartition("3") // the rollout stops before the nodes that would remain
	c.run("kubectl", "rollout", "restart", "statefulset", name)
	c.run("kubectl", "rollout", "status", "statefulset", name)
	wantError(t, upgrade("replicas=3"), "a rollout is in progress")
	c.run("kubectl", "rollout", "undo", "statefulset", name)
	setPartition("0")
	c.run("kubectl", "rollout", "status", "statefulset", name)
	check(t, upgrade("replicas=3", "--wait"))

	t.Log("undo a scale-down during which a node failed") // the quorum needs the old volumes
	setReady("False")
	check(t, upgrade("replicas=5"))
	setReady("True")

	t.Log("change replicas after a recovery")
	for _, replicas := range []string{"0", "5"} {
		c.run("kubectl", "scale", "statefulset", name, "--replicas", replicas)
		c.want("statefulset", nodes, "status.availableReplicas", replicas)
	}
	check(t, upgrade("replicas=3"))
	c.want("pods", nodes, "status.phase", "Running Running Running")

	t.Log("refuse to undo kubectl scale")
	c.run("kubectl", "scale", "statefulset", name, "--replicas=5")
	wantError(t, upgrade("replicas=3"), "was scaled to 5 pods")
	c.run("kubectl", "scale", "statefulset", name, "--replicas=3")
	c.want("pods", nodes, "status.phase", "Running Running Running")

	t.Log("change the size of the volumes")
	pods := c.get("pods", nodes, "metadata.uid")
	c.run("kubectl", "delete", "statefulset", name, "--cascade=orphan")
	check(t, upgrade("node.storage.size=20Gi", "--wait"))
	c.want("pods", nodes, "metadata.uid", pods)

	t.Log("refuse to replace a lost CA")
	c.run("kubectl", "delete", "secret", name+"-ca")
	wantError(t, upgrade("node.storage.size=20Gi"), name+"-ca is missing")
}
