//go:build integration && linux

package helm

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/node"
)

var rewrite = flag.Bool("rewrite", false, "write the generated files")

const manifestHeader = `# Generated from deploy/helm by "make manifests". Do not edit.
#
# A three-node cluster with TLS, access control and hourly backups. First create the
# Secrets leased-node and leased-tokens, and load the image: see docs/operations/kubernetes.md.
#
#   kubectl apply -n prod -f deploy/kubernetes.yaml
`

func TestGeneratedFiles(t *testing.T) {
	generate := func(path, want string) {
		if *rewrite {
			writeFile(t, path, want)
		} else if got, _ := os.ReadFile(path); string(got) != want {
			t.Errorf("%s is stale; run: make manifests", path)
		}
	}
	// Helm reads only files inside a chart.
	alerts, _ := filepath.Glob(deploy + "prometheus/*alerts.yaml")
	for _, path := range append(alerts, deploy+"prometheus/dashboard.json") {
		generate(chart+"/files/"+filepath.Base(path), readFile(t, path))
	}
	var budgets struct{ Definitions map[string]json.RawMessage }
	check(t, json.Unmarshal([]byte(readFile(t, "../../../docs/budget.schema.json")), &budgets))
	schema := readFile(t, chart+"/values.schema.json")
	for name, definition := range budgets.Definitions {
		prefix := fmt.Sprintf("\n    %q: ", name)
		line := bytes.NewBufferString(prefix)
		check(t, json.Compact(line, definition))
		schema = regexp.MustCompile(prefix+".*").ReplaceAllLiteralString(schema, line.String()+",")
	}
	generate(chart+"/values.schema.json", schema)

	manifest := newSandbox(t).renderOffline("--skip-tests", "--namespace=any",
		"--values="+deploy+"helm/manifest-values.yaml")
	manifest = regexp.MustCompile(`(?m)^(  namespace: "any"|# Source: .*| *)\n`).
		ReplaceAllString(manifest, "")
	if strings.Contains(manifest, "kind: Secret") {
		t.Fatal("the manifest contains a Secret")
	}
	generate(deploy+"kubernetes.yaml", manifestHeader+manifest)

	image := regexp.MustCompile(`image: "(.*)"`).FindStringSubmatch(manifest)[1]
	generate(deploy+"sidecar.yaml", regexp.MustCompile(`\S+/leased:\S+`).
		ReplaceAllLiteralString(readFile(t, deploy+"sidecar.yaml"), image))
}

const (
	openShift = "global.compatibility.openshift.adaptSecurityContext"
	plaintext = "--set=tls.enabled=false,access.enabled=false,insecure=true"
	existing  = "--set=tls.existingSecret=a,access.existingSecret=b,agent.tls.existingSecret=c," +
		"gateway.tls.existingSecret=d,backup.existingClaim=e,gateway.journalClaim=f"
)

// variants are Helm arguments that take the templates' main branches.
var variants = [][]string{
	{},
	{fullValues},
	{fullValues, plaintext},
	{fullValues, existing},
	{"--set=replicas=5,access.enabled=false,backup.enabled=false,spread.zones=required"},
	{"--set=budgets.existingConfigMap=b,backup.restoreFile=f.json,image.pullSecrets={s}"},
}

func TestLintAndPodSecurity(t *testing.T) {
	t.Parallel()
	s := newSandbox(t)
	for _, args := range variants {
		s.run("helm", append([]string{"lint", "--strict", chart}, args...)...)
		for _, o := range parse(t, s.render("leased", args...)) {
			pod := o.Spec.Template.Spec
			for _, c := range slices.Concat(pod.InitContainers, pod.Containers) {
				got := fmt.Sprint(pod.SecurityContext, c.SecurityContext)
				for _, want := range []string{"runAsNonRoot:true", "type:RuntimeDefault",
					"allowPrivilegeEscalation:false", "drop:[ALL]", "readOnlyRootFilesystem:true"} {
					if !strings.Contains(got, want) {
						t.Errorf("%q: container %s of %s lacks %s", args, c.Name, o.Metadata.Name, want)
					}
				}
			}
		}
	}
}

// TestPodRequirements checks settings whose absence only a real pod would show.
func TestPodRequirements(t *testing.T) {
	t.Parallel()
	manifest := newSandbox(t).render("leased", fullValues)
	for want, failure := range map[string]string{
		"mountPath: /tmp}":               "the gateway rejects batch requests of 8 MiB or more",
		"STATE_DIR, value: /journal}":    "the gateway has no spend journal",
		"--gossip-advertise=[$(POD_IP)]": "a node may advertise the previous pod's address",
		"EvictionPolicy: AlwaysAllow":    "gateways that cannot start block a drain",
	} {
		if !strings.Contains(manifest, want) {
			t.Errorf("without %q, %s", want, failure)
		}
	}
}

// In a flow mapping, the comma of $1,000 ends the amount, which must not become $1.
func TestBudgetsInDollars(t *testing.T) {
	t.Parallel()
	s := newSandbox(t)
	for amount, valid := range map[string]bool{"$12.50": true, "$1,000": false} {
		writeFile(t, s.dir+"/values.yaml",
			"budgets: {definitions: [{name: b, limits: [{per: 1d, amount: "+amount+"}]}]}")
		out, err := s.try("helm", "template", chart, existing, "--values", s.dir+"/values.yaml")
		if (err == nil) != valid || valid && !strings.Contains(out, "amount: "+amount+"\n") {
			t.Errorf("%s: got %v, %.500s", amount, err, out)
		}
	}
}

// TestConventionalValues checks the forms that users know from other charts.
func TestConventionalValues(t *testing.T) {
	t.Parallel()
	s := newSandbox(t)
	writeFile(t, s.dir+"/values.yaml", `
image: {tag: 20260131, pullSecrets: [first, {name: second}]}
commonLabels: {owner: platform, app: other}`)
	manifest := s.render("leased", fullValues, "--values", s.dir+"/values.yaml")
	for _, want := range []string{`leased:20260131"`, `name: "first"`, `name: "second"`} {
		if !strings.Contains(manifest, want) {
			t.Errorf("the manifest lacks %s", want)
		}
	}
	for _, o := range parse(t, manifest) {
		if labels := o.Metadata.Labels; labels["owner"] != "platform" || labels["app"] == "other" {
			t.Errorf("%s %s has the labels %v", o.Kind, o.Metadata.Name, labels)
		}
	}
}

func TestAffinity(t *testing.T) {
	t.Parallel()
	const rule = ".affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution[0]"
	args := []string{fullValues}
	for _, component := range []string{"node", "setup", "agent", "gateway", "backup"} {
		args = append(args, "--set="+component+rule+".topologyKey=rack-"+component)
	}
	for _, o := range parse(t, newSandbox(t).render("leased", args...)) {
		pod := o.Spec.Template
		component := pod.Metadata.Labels["app.kubernetes.io/component"]
		got := fmt.Sprint(pod.Spec.Affinity)
		if component != "" && !strings.Contains(got, "rack-"+strings.Replace(component, "test",
			"setup", 1)) || strings.Count(got, "hostname") != strings.Count(component, "node") {
			t.Errorf("%s %s has the affinity %s", o.Kind, o.Metadata.Name, got)
		}
	}
}

// TestOpenShiftSubchart checks each way in which a parent chart can drop the fixed IDs.
func TestOpenShiftSubchart(t *testing.T) {
	t.Parallel()
	s := newSandbox(t)
	parent := s.dir + "/parent"
	check(t, os.CopyFS(parent+"/charts/leased", os.DirFS(chart)))
	writeFile(t, parent+"/Chart.yaml", `{apiVersion: v2, name: parent, version: 1.0.0,
  dependencies: [{name: leased, version: "*", condition: leased.enabled}]}`)
	const (
		nulls = "podSecurityContext: {runAsUser: null, runAsGroup: null, fsGroup: null}"
		api   = "--api-versions=security.openshift.io/v1"
	)
	for _, test := range []struct {
		values, args string
		fixedIDs     bool
	}{
		{"", "", true},
		{"podSecurityContext: {supplementalGroups: [1]}", "", true},
		{"", "--set=" + openShift + "=disabled " + api, true},
		{"", api, false},
		{"", "--set=" + openShift + "=force", false},
		{nulls, "", false},
		{"", "--set-json=leased.podSecurityContext=" +
			`{"runAsUser":null,"runAsGroup":null,"fsGroup":null}`, false},
	} {
		writeFile(t, parent+"/values.yaml", `leased: {enabled: true, tls: {existingSecret: a},
  access: {existingSecret: b}, `+test.values+"}")
		manifest := s.run("helm", append([]string{"template", parent}, strings.Fields(test.args)...)...)
		if regexp.MustCompile(`(runAsUser|runAsGroup|fsGroup):`).MatchString(manifest) != test.fixedIDs ||
			!strings.Contains(manifest, "runAsNonRoot: true") {
			t.Errorf("%+v: got\n%s", test, manifest)
		}
	}
}

func TestInvalidValues(t *testing.T) {
	t.Parallel()
	s := newSandbox(t)
	for value, want := range map[string]string{
		"replica=5":                        "'replica' not allowed",
		"replicas=4":                       "one of 3, 5",
		"node.storage.sise=1Gi":            "'sise' not allowed",
		"access.clients[0].leese=api":      "'leese' not allowed",
		"budgets.definitions[0].keyd=true": "'keyd' not allowed",
		"node.affinity.nodeAfinity.a=b":    "'nodeAfinity' not allowed",
		openShift + "=yes":                 "must be auto, force or disabled",
		"tls.enabled=false":                "needs tls.enabled",
		"access.enabled=false":             "needs access.enabled",
		"tls.existingSecret=a":             "set agent.tls.existingSecret",
		"budgets.existingConfigMap=a":      "not both",
		"access.tokens={wbe}":              "not a name in access.clients",
		"access.clients[0].name=admin":     "reserved",
		"gateway.config.deployments=null":  "at least one entry",

		"tls.enabled=false,access.enabled=false": "or insecure=true",
		"gateway.config.authentication=none":     "or set insecure=true",
	} {
		_, err := s.try("helm", "template", "leased", chart, fullValues, "--set", value)
		wantError(t, err, want)
	}
}

// TestExistingSecrets checks what Argo CD needs, which has neither lookup nor revisions.
func TestExistingSecrets(t *testing.T) {
	t.Parallel()
	s := newSandbox(t)
	for _, value := range []string{"tls.existingSecret", "access.existingSecret"} {
		_, err := s.try("helm", "template", "leased", chart, fullValues, existing, "--set", value+"=")
		wantError(t, err, "set "+value+":") // new credentials once locked out all clients
	}
	first := s.renderOffline(fullValues, existing)
	if first != s.renderOffline(fullValues, existing) || strings.Contains(first, "kind: Secret") {
		t.Error("the chart generates credentials although all exist")
	}
	job := regexp.MustCompile(`leased-setup-1-\w+`).FindString(first)
	for _, change := range []string{"replicas=5", "image.tag=next", "access.clients[0].read=llm",
		"budgets.definitions[0].limits[0].amount=7", "gateway.config.deployments[0].budget=api"} {
		if strings.Contains(s.renderOffline(fullValues, existing, "--set", change), job) {
			t.Errorf("%s does not run the setup Job again", change)
		}
	}
}

// TestNames checks that any release name gives unique, valid names, also in the longest namespace.
func TestNames(t *testing.T) {
	t.Parallel()
	s, seen := newSandbox(t), map[string]bool{}
	long, namespace := strings.Repeat("a", 52), strings.Repeat("1", 63)
	valid := regexp.MustCompile(`^[a-z][a-z0-9-]{0,61}[a-z0-9]$`)
	for _, release := range []string{"123", "a.b", "a-b", long[:21], long + "x", long + "y"} {
		for _, o := range parse(t, s.render(release, fullValues, "--namespace", namespace)) {
			name := o.Metadata.Name
			if !valid.MatchString(name) || seen[o.Kind+name] {
				t.Errorf("release %s: the name of %s %s is invalid or taken", release, o.Kind, name)
			}
			if seen[o.Kind+name] = true; o.Kind == "StatefulSet" {
				cfg := node.DefaultConfig()
				cfg.DataDir, cfg.BootstrapExpect = s.dir, 3
				cfg.ListenAPI, cfg.ListenRaft, cfg.ListenGossip = ":7101", ":7102", ":7103"
				cfg.AdvertiseHost = name + "-0." + o.Spec.ServiceName + "." + namespace + ".svc"
				check(t, cfg.Validate())
			}
		}
	}
}

func TestRulesAndDashboard(t *testing.T) {
	t.Parallel()
	got, want, dashboard := 0, 0, ""
	for _, o := range parse(t, newSandbox(t).render("leased", fullValues)) {
		dashboard += o.Data["leased.json"]
		for _, group := range o.Spec.Groups {
			got += len(group.Rules)
		}
	}
	alerts, _ := filepath.Glob(deploy + "prometheus/*alerts.yaml")
	for _, path := range alerts {
		want += strings.Count(readFile(t, path), " expr:")
	}
	if got != want || got == 0 {
		t.Errorf("got %d rules, want %d", got, want)
	}
	if dashboard != readFile(t, deploy+"prometheus/dashboard.json") {
		t.Error("the dashboard differs from its source")
	}
}

func TestValuesInTheManual(t *testing.T) {
	t.Parallel()
	s, page := newSandbox(t), readFile(t, manual)
	blocks := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(page, -1)
	if len(blocks) == 0 {
		t.Fatal("the page has no values")
	}
	for _, block := range blocks {
		writeFile(t, s.dir+"/values.yaml", block[1])
		s.render("leased", "--values", s.dir+"/values.yaml")
	}
}
