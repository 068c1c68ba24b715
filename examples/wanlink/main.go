// Wanlink is a TCP proxy that delays traffic like a wide-area link, for the trial in
// docs/operations/regions.md. Suspend the process to cut the link silently, and resume it to
// restore the link.
//
//	wanlink -listen 127.0.0.1:7201 -target 127.0.0.1:7101 -rtt 80ms
package main

import (
	"bytes"
	"context"
	"flag"
	"log"
	"net"
	"sync"
	"time"
)

const (
	chunkBytes = 32 << 10
	// maxChunks bounds the data in flight in one direction of a connection. The sender then blocks.
	maxChunks = 256
)

func main() {
	listen := flag.String("listen", "127.0.0.1:7201", "`address` to listen on")
	target := flag.String("target", "127.0.0.1:7101", "`address` to forward to")
	rtt := flag.Duration("rtt", 80*time.Millisecond, "round-trip `time` to add")
	flag.Parse()
	if *rtt < 0 {
		log.Fatalf("-rtt is %s: it must not be negative", *rtt)
	}
	listener, err := new(net.ListenConfig).Listen(context.Background(), "tcp", *listen)
	if err != nil {
		log.Fatal(err)
	}
	for {
		conn, err := listener.Accept()
		if err != nil {
			log.Fatal(err)
		}
		go proxy(conn, *target, *rtt/2)
	}
}

// proxy forwards a connection in both directions until either side closes it.
func proxy(client net.Conn, target string, delay time.Duration) {
	server, err := new(net.Dialer).DialContext(context.Background(), "tcp", target)
	if err != nil {
		log.Print(err)
		_ = client.Close()
		return
	}
	var directions sync.WaitGroup
	directions.Go(func() { copyDelayed(server, client, delay) })
	directions.Go(func() { copyDelayed(client, server, delay) })
	directions.Wait()
}

// copyDelayed copies src to dst, and closes dst when src ends.
func copyDelayed(dst, src net.Conn, delay time.Duration) {
	type chunk struct {
		data []byte
		due  time.Time
	}
	chunks := make(chan chunk, maxChunks)
	go func() {
		defer close(chunks)
		for buf := make([]byte, chunkBytes); ; {
			n, err := src.Read(buf)
			chunks <- chunk{bytes.Clone(buf[:n]), time.Now().Add(delay)}
			if err != nil {
				return
			}
		}
	}()
	for c := range chunks {
		<-time.After(time.Until(c.due))
		if _, err := dst.Write(c.data); err != nil {
			_ = src.Close() // ends the reader
		}
	}
	_ = dst.Close()
}
