package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/node"
	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/trace"
)

// record leaves the trace of three nodes and two processes, one of whose leaders was killed, with
// the report on it.
func record(dir string) error {
	ctx, traces := context.Background(), filepath.Join(dir, "trace")
	stores := []string{node.LogStoreBolt, node.LogStoreBolt, node.LogStoreBolt}
	data, clock := dir+"-data", &clocks{began: time.Now()}
	nodes, err := start(data, traces, clock, stores, false)
	if err != nil {
		return err
	}
	defer os.RemoveAll(data)
	var endpoints []string
	for _, n := range nodes {
		endpoints = append(endpoints, n.APIAddr())
	}
	c, err := connect(endpoints...)
	if err != nil {
		return err
	}
	if err := putAll(ctx, c, policy); err != nil {
		return err
	}
	var fleet errgroup.Group
	for _, name := range []string{"fleet-1.jsonl", "fleet-2.jsonl.zst"} {
		fleet.Go(func() error { return spend(ctx, endpoints, filepath.Join(traces, name)) })
	}
	time.Sleep(time.Second)
	leader := slices.IndexFunc(nodes, (*node.Node).IsLeader)
	nodes[leader].Kill()
	survivor := endpoints[(leader+1)%len(nodes)]
	err = errors.Join(fleet.Wait(), traceLaterVersions(ctx, c),
		useVersion8(ctx, c, survivor, "early"), useVersion9(ctx, c, survivor, "early"),
		c.Close(ctx))
	if err != nil {
		return err
	}
	for _, n := range nodes {
		n.Kill()
	}
	files, err := trace.Files(traces)
	if err != nil {
		return err
	}
	report, err := twin.Check(files, twin.Options{Slack: twin.DefaultSlack})
	if err != nil {
		return err
	}
	var text bytes.Buffer
	if err := report.WriteJSON(&text); err != nil {
		return err
	}
	if report.Verdict != twin.Valid {
		return fmt.Errorf("the trace is %s: %s", report.Verdict, &text)
	}
	return pack(dir, "report.json", text.Bytes())
}

// spend is one process of the fleet: it uses each kind of limit for some seconds.
func spend(ctx context.Context, endpoints []string, file string) error {
	header := trace.Event{Run: "fixture", Role: trace.RoleFleet, Recorder: filepath.Base(file)}
	w, err := trace.Create(file, header, trace.SystemClock())
	if err != nil {
		return err
	}
	c, err := client.New(endpoints, client.WithTrace(w))
	if err != nil {
		return err
	}
	team, err := c.Limiter(ctx, "team", client.WithLabels(names{"org": "acme", "team": "web"}))
	if err != nil {
		return err
	}
	strict, err := c.Limiter(ctx, "strict")
	if err != nil {
		return err
	}
	workers, err := c.Limiter(ctx, "workers")
	if err != nil {
		return err
	}
	users, err := c.Keyed(ctx, "users")
	if err != nil {
		return err
	}
	for i := range 20 {
		slot, err := workers.AcquireSlot(ctx)
		if err != nil {
			return err
		}
		cost := client.Cost{"calls": 1, "input_tokens": 10, "output_tokens": 3}
		if err := team.WaitCost(ctx, cost); err != nil {
			return err
		}
		if _, err := strict.Decide(ctx, 1); err != nil {
			return err
		}
		if err := users.For(fmt.Sprint("user-", i%3)).Wait(ctx, 1); err != nil {
			return err
		}
		time.Sleep(100 * time.Millisecond)
		slot.Release()
	}
	return errors.Join(c.Close(ctx), w.Close())
}
