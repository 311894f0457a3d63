package main

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// tlsCases measure a listener with TLS 1.3 and a P-256 key.
func tlsCases(d time.Duration, fill []string) []*testCase {
	cpu := cpuPerGB.to("≤ 0.6 × Kafka's and ≤ 1.3 × the floor", func(k, o, f float64) bool { return o <= 0.6*k && o <= 1.3*f })
	return []*testCase{
		{
			name: "tls-produce", about: "produce-100KB over TLS", tls: true, floor: true, setOttla: pageCache,
			load: produceArgs(6, 2, 5, 100, 1000, "1", "--duration", d.String()), metrics: []metric{cpuPerGB.nearFloor(), mbPerSec, p99},
		},
		{
			name: "tls-fetch", about: "fetch-hot over TLS", tls: true, floor: true, setOttla: pageCache, prepare: [][]string{fill},
			load: []string{"consume", "load", "--raw", "--duration", d.String()}, metrics: []metric{cpu, mbPerSec, p99},
		},
		{
			name: "tls-handshakes", about: "full handshakes with X25519, 4 at once", own: overTLS(d, handshakes),
			metrics: []metric{{name: "handshakes/s", higher: true, goal: "≥ 3 × Kafka's", met: times(3)}, {name: "broker CPU µs/handshake"}},
		},
		{
			name: "tls-half-open", about: "1,000 records/s beside 10,000 half-open handshakes", own: overTLS(d, besideHalfOpen),
			metrics: []metric{{name: "p99 beside / alone", goal: "≤ 1.1", met: atMost(1.1)}, {name: "resident MB"}},
		},
	}
}

// overTLS measures two figures on each side, after a warm-up.
func overTLS(d time.Duration, measure func(context.Context, *side, time.Duration) (float64, float64, error)) func(*ownCase) ([]map[kind]float64, error) {
	return func(c *ownCase) ([]map[kind]float64, error) {
		values := []map[kind]float64{{}, {}}
		for _, k := range c.kinds {
			x, err := setup{kind: k, nodes: 1, tls: true, set: map[kind][]string{ottla: pageCache}[k]}.start(c.scope)
			for i := 0; i < 2 && err == nil; i++ {
				values[0][k], values[1][k], err = measure(c.ctx, x.withTLS(), d)
			}
			if err != nil {
				return nil, err
			}
			x.broker.Kill()
		}
		return values, nil
	}
}

func handshakes(_ context.Context, x *side, d time.Duration) (perSecond, micros float64, err error) {
	// The client shares the processors with the broker, so it checks no chain.
	settings := &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}}
	var done atomic.Int64
	var all sync.WaitGroup
	before, _, err1 := x.usage()
	for range 4 {
		all.Go(func() {
			for began := time.Now(); time.Since(began) < d; {
				if conn, err := tls.DialWithDialer(&net.Dialer{Timeout: d}, "tcp", x.addr, settings); err == nil && conn.Close() == nil {
					done.Add(1)
				}
			}
		})
	}
	all.Wait()
	after, _, err2 := x.usage()
	n := float64(done.Load())
	return n / d.Seconds(), (after - before) / n * 1e6, errors.Join(err1, err2)
}

func besideHalfOpen(ctx context.Context, x *side, d time.Duration) (ratio, mb float64, err error) {
	load := []string{"e2e", "ping", "--raw", "--rate", "1000", "--duration", d.String()}
	alone, err := x.load(ctx, load)
	for i := 0; i < 10_000 && err == nil; i++ {
		var conn net.Conn
		if conn, err = net.DialTimeout("tcp", x.addr, 10*time.Second); err == nil {
			defer conn.Close()                                      //nolint:errcheck // they stay open during the load
			_, err = conn.Write([]byte("\x16\x03\x01\x02\x00\x01")) // the beginning of a ClientHello
		}
	}
	if err != nil {
		return 0, 0, err
	}
	beside, err := x.load(ctx, load)
	return beside.LatencyMs.P99 / alone.LatencyMs.P99, beside.peakMB, err
}
