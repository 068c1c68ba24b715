package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/leased-io/leased/cmd/leased/internal/clitest"
	"github.com/leased-io/leased/cmd/leased/internal/servecmd"
	"github.com/leased-io/leased/internal/budgetfile"
)

// TestExampleBudgetsApply keeps the example file valid.
func TestExampleBudgetsApply(t *testing.T) {
	data := clitest.ReadFiles(t, "../../deploy/budgets.yaml")
	budgets, err := budgetfile.Parse(data)
	if err != nil {
		t.Fatal(err)
	}
	if got := len(budgets); got != 2 {
		t.Errorf("%d budgets, want 2", got)
	}
}

// TestUnitStartsAgain: systemd gave a node up after five starts in ten seconds, so that one whose
// disk had been full for a moment stayed down. So did one that panicked, because the unit exempted
// exit status 2 from restarts.
func TestUnitStartsAgain(t *testing.T) {
	data := clitest.ReadFiles(t, "../../deploy/leased.service")
	unit, service, _ := strings.Cut(string(data), "[Service]")
	if !strings.Contains(unit, "\nStartLimitIntervalSec=0\n") {
		t.Error("the unit has a start limit")
	}
	if !strings.Contains(service, "\nRestart=on-failure\n") ||
		strings.Contains(service, "RestartPreventExitStatus") {
		t.Error("the unit does not restart a node after every failure")
	}
}

// TestDeployedFlagsExist: what deploy/ has for systemd and Docker starts nodes by flags
// that the binary has. test/project/helm runs the Kubernetes manifests.
func TestDeployedFlagsExist(t *testing.T) {
	serve := servecmd.NewServe()
	for file, least := range map[string]int{
		"leased.service": 8, "Dockerfile": 3, "debian/node.env": 1,
	} {
		data := clitest.ReadFiles(t, "../../deploy/"+file)
		found := 0
		for line := range strings.Lines(string(data)) {
			if !serves.MatchString(line) {
				continue
			}
			for _, flag := range flags.FindAllStringSubmatch(line, -1) {
				if found++; serve.Flags().Lookup(flag[1]) == nil {
					t.Errorf("%s: leased serve has no flag --%s: %s", file, flag[1], line)
				}
			}
		}
		if found < least {
			t.Errorf("%s: found %d flags, want %d at least", file, found, least)
		}
	}
}

var (
	// serves matches lines with flags of leased serve.
	serves = regexp.MustCompile(`leased serve|LEASED_FLAGS=|` +
		`^#? +--(listen|advertise|raft|gossip|http|tls|data|bootstrap|join|log)`)
	flags = regexp.MustCompile(`(?:^|[\s=])--([a-z-]+)`)
)
