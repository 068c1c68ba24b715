//go:build linux

package process

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"time"

	"go.yaml.in/yaml/v4"
)

const (
	// hurry is how many times faster than for users the windows of rules pass.
	hurry = 30
	// holds is what each "for" of a rule becomes: longer than a node takes to start again.
	holds = 3 * time.Second
	// firesWithin bounds the time from a cause to its alert.
	firesWithin = time.Minute
)

// prometheus scrapes nodes, and holds what they say against the rules that users have.
type prometheus struct {
	at     string // host:port
	proc   *proc
	alerts []string // of the rules
}

// scraped are the nodes of a cluster. Its label is empty if there is no other one.
type scraped struct {
	cluster string
	nodes   []*member
}

// observe starts a Prometheus that has the campaign's rules. It scrapes the clusters, and the
// backup scheduler at an address.
func (s *stage) observe(scheduler string, clusters ...scraped) (*prometheus, error) {
	rules := filepath.Join(s.o.Alerts, rulesFile)
	text, err := os.ReadFile(rules)
	if err != nil {
		return nil, err
	}
	p := &prometheus{}
	if text, p.alerts, err = hurried(text); err != nil {
		return nil, fmt.Errorf("process: %s: %w", rules, err)
	}
	dir := filepath.Join(s.o.Scratch, "prometheus")
	config := `global: {scrape_interval: 1s, scrape_timeout: 1s, evaluation_interval: 500ms}
rule_files: [rules.yaml]
scrape_configs:
  - job_name: leased
    static_configs:
`
	for _, c := range clusters {
		for _, m := range c.nodes {
			config += fmt.Sprintf("    - {targets: [%q], labels: {cluster: %q}}\n", m.http(), c.cluster)
		}
	}
	config += fmt.Sprintf("  - {job_name: leased-backup, static_configs: [{targets: [%q]}]}\n",
		scheduler)
	port, portErr := s.reservePort()
	h, hostErr := s.newHost(observer, false)
	err = errors.Join(portErr, hostErr, os.MkdirAll(dir, 0o755),
		os.WriteFile(filepath.Join(dir, "rules.yaml"), text, 0o600),
		os.WriteFile(filepath.Join(dir, "prometheus.yaml"), []byte(config), 0o600))
	if err != nil {
		return nil, err
	}
	p.at = hostPort(h.address, port)
	p.proc, err = startProc(h, s.logs(), "prometheus", []string{"prometheus",
		"--config.file", filepath.Join(dir, "prometheus.yaml"), "--web.listen-address", p.at,
		"--storage.tsdb.path", filepath.Join(dir, "data")})
	return p, err
}

// minutes are the windows of a rule's expression.
var minutes = regexp.MustCompile(`(\[|offset )(\d+)m`)

// hurried returns the rules with less patience, and the names of their alerts. Nothing else of them
// changes.
func hurried(rules []byte) (text []byte, alerts []string, err error) {
	var file struct {
		Groups []struct {
			Name  string           `yaml:"name"`
			Rules []map[string]any `yaml:"rules"`
		} `yaml:"groups"`
	}
	if err := yaml.Unmarshal(rules, &file); err != nil {
		return nil, nil, err
	}
	for _, g := range file.Groups {
		for _, r := range g.Rules {
			alerts = append(alerts, fmt.Sprint(r["alert"]))
			r["expr"] = minutes.ReplaceAllStringFunc(fmt.Sprint(r["expr"]), func(window string) string {
				part := minutes.FindStringSubmatch(window)
				n, _ := strconv.Atoi(part[2]) // of digits
				return part[1] + (time.Duration(n) * time.Minute / hurry).String()
			})
			if r["for"] != nil {
				r["for"] = holds.String()
			}
		}
	}
	text, err = yaml.Marshal(file)
	return text, alerts, err
}

// query returns the labels of each series that an expression results in.
func (p *prometheus) query(ctx context.Context, expr string) ([]map[string]string, error) {
	ctx, cancel := context.WithTimeout(ctx, scrapeTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet,
		"http://"+p.at+"/api/v1/query?query="+url.QueryEscape(expr), nil)
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	var answer struct {
		Error string
		Data  struct {
			Result []struct{ Metric map[string]string }
		}
	}
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil {
		return nil, err
	}
	if answer.Error != "" {
		return nil, fmt.Errorf("process: %s: %s", expr, answer.Error)
	}
	series := make([]map[string]string, len(answer.Data.Result))
	for i, is := range answer.Data.Result {
		series[i] = is.Metric
	}
	return series, nil
}

// has returns a condition to wait for: that an expression has a result, or that it has none.
func (p *prometheus) has(ctx context.Context, expr string, want bool) func() (bool, string) {
	return func() (bool, string) {
		series, err := p.query(ctx, expr)
		return err == nil && len(series) > 0 == want, fmt.Sprintf("%d results, %v", len(series), err)
	}
}
