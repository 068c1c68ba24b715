package main

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/internal/overview"
	"github.com/leased-io/leased/node"
)

// findings returns what was found, by what was looked at.
func findings(checks []check) (all []string) {
	for _, c := range checks {
		if !c.OK {
			all = append(all, strings.TrimSpace(c.Check+" "+c.Node))
		}
	}
	return all
}

func wantFindings(t *testing.T, checks []check, want ...string) {
	t.Helper()
	if got := findings(checks); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q: %+v", got, want, checks)
	}
}

// TestDoctorOfTheHost: what the host lacks is found, and what it does not tell is not.
func TestDoctorOfTheHost(t *testing.T) {
	wantFindings(t, checkClock(true, true))
	wantFindings(t, checkClock(false, false))
	wantFindings(t, checkClock(false, true), "clocks")
	wantFindings(t, checkSpace(2<<30, true))
	wantFindings(t, checkSpace(0, false))
	wantFindings(t, checkSpace(1<<20, true), "space")
}

// TestDoctorOfAMachine breaks one thing after the other that a node needs. How fast the disk is,
// how full, and who keeps the clock right say nothing here.
func TestDoctorOfAMachine(t *testing.T) {
	taken, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	good := func() node.Config {
		cfg := node.DefaultConfig()
		cfg.DataDir = filepath.Join(t.TempDir(), "new")
		cfg.ListenAPI, cfg.ListenRaft, cfg.ListenGossip = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
		cfg.BootstrapExpect, cfg.Join = 0, []string{taken.Addr().String()}
		return cfg
	}
	for want, breakIt := range map[string]func(*node.Config){
		"":      func(*node.Config) {},
		"ports": func(c *node.Config) { c.ListenHTTP = taken.Addr().String() },
		"data": func(c *node.Config) {
			c.ID, c.DataDir = "n1", t.TempDir()
			if err := os.WriteFile(filepath.Join(c.DataDir, "node-id"), []byte("n2\n"), 0o600); err != nil {
				t.Fatal(err)
			}
		},
		"tls": func(c *node.Config) { c.TLSDir = t.TempDir() },
	} {
		t.Run(want, func(t *testing.T) {
			cfg := good()
			breakIt(&cfg)
			checks := slices.DeleteFunc(examineMachine(t.Context(), cfg), func(c check) bool {
				return c.Check == "disk" && strings.Contains(c.Text, "a synced write") || ofHost(c)
			})
			if want == "" {
				wantFindings(t, checks)
				return
			}
			wantFindings(t, checks, want)
		})
	}
	cfg := good()
	cfg.DataDir = filepath.Join(t.TempDir(), "file", "below")
	if err := os.WriteFile(filepath.Dir(cfg.DataDir), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	wantFindings(t, slices.DeleteFunc(examineMachine(t.Context(), cfg), ofHost), "disk")
}

func ofHost(c check) bool { return c.Check == "clocks" || c.Check == "space" }

// TestOnlyOnThisMachine: a node on the loopback cannot join others. Nothing is connected to.
func TestOnlyOnThisMachine(t *testing.T) {
	cfg := node.Config{ListenAPI: "127.0.0.1:7101", Join: []string{"192.0.2.1:7103"}}
	wantFindings(t, checkReach(cfg), "join")
	cfg.AdvertiseHost = "192.0.2.2"
	wantFindings(t, checkReach(cfg))
}

// TestDoctorOfACluster: three nodes are well, and then each thing is wrong that can be.
func TestDoctorOfACluster(t *testing.T) {
	look := func(change func(p []patient)) []check {
		var all []patient
		for _, id := range []string{"n1", "n2", "n3"} {
			d := &overview.Document{Node: id, Leader: "n1", State: "follower",
				Disk: overview.Disk{Writes: 10, MedianMS: 3, WorstMS: 20}}
			for _, m := range []string{"n1", "n2", "n3"} {
				d.Members = append(d.Members, overview.Member{ID: m, Role: "voter", Alive: true})
			}
			all = append(all, patient{shown: d, memberView: memberView{Node: id, Version: "v2",
				DriftPPM: 5000, rulesView: rulesView{Rules: 4, MaxRules: 4}}})
		}
		change(all)
		for _, p := range all {
			if p.shown != nil {
				p.shown.Judge()
			}
		}
		return checkCluster(all, "")
	}
	wantFindings(t, look(func([]patient) {}))
	for want, change := range map[string]func(p []patient){
		"nodes n2":  func(p []patient) { p[1].Error, p[1].shown = "refused", nil },
		"quorum":    func(p []patient) { p[0].shown.Members[2].Alive = false },
		"log n2":    func(p []patient) { p[0].Applied, p[2].Applied = 9000, 8999 },
		"versions":  func(p []patient) { p[2].Version = "v1" },
		"clocks n3": func(p []patient) { p[2].ahead = time.Minute },
		"clocks n2": func(p []patient) { p[0].shown.Members[1].DriftPPM = -2600 },
		"disk n2":   func(p []patient) { p[1].shown.Disk.MedianMS = 60 },
		"disk n3":   func(p []patient) { p[2].shown.Disk.WorstMS = 900 },
		"books n2":  func(p []patient) { p[1].shown.Unaccounted = 7 },
		"tls n1":    func(p []patient) { p[0].Warnings = []string{"tls.crt expires: replace it"} },
		"replicas":  func(p []patient) { p[0].Digest, p[1].Digest = "aa", "bb" },
		"replicas n3": func(p []patient) {
			reports(p[0], overview.DigestMismatch)
			reports(p[2], overview.ReplicaDiverged)
		},
		"quorum n9": func(p []patient) { p[0].shown.Members = append(p[0].shown.Members, stranger) },
	} {
		t.Run(want, func(t *testing.T) { wantFindings(t, look(change), want) })
	}
	// Digests at different indexes say nothing.
	wantFindings(t, look(func(p []patient) { p[0].Digest, p[1].Digest, p[1].Applied = "aa", "bb", 1 }))
	// Every condition is exactly one finding: doctor used to miss what the nodes knew.
	for _, of := range overview.ConditionTypes() {
		wantFindings(t, look(func(p []patient) { reports(p[0], of) }),
			overview.NewCondition(of, "", "").Check+" n1")
	}
}

// reports gives a node a condition.
func reports(p patient, of overview.ConditionType) {
	p.shown.Conditions = append(p.shown.Conditions, overview.NewCondition(of, "message", "action"))
}

var stranger = overview.Member{ID: "n9", Role: "refused", Refused: "it is of another cluster"}

// TestASilentNodeIsNoQuorumToBoastOf: right after a node was killed, the leader still counted all
// as up, and the doctor said so beside the finding that one did not answer.
func TestASilentNodeIsNoQuorumToBoastOf(t *testing.T) {
	up := patient{shown: &overview.Document{Health: overview.HealthOK, Summary: "all are up."}}
	down := patient{memberView: memberView{Error: "refused"}}
	if got := checkQuorum([]patient{up}); len(got) != 1 || !got[0].OK {
		t.Errorf("got %+v of a node that is well", got)
	}
	if got := checkQuorum([]patient{up, down}); len(got) != 0 {
		t.Errorf("got %+v, want nothing: the silent node is a finding of its own", got)
	}
}
