package api

import (
	"context"
	"encoding/json"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/clientmetrics"
	"ottla/internal/config"
	"ottla/internal/meter"
)

// getTelemetrySubscriptions answers GetTelemetrySubscriptions, version 0 (KIP-714).
// It needs no permission.
func (h *Handler) getTelemetrySubscriptions(_ context.Context, r *Request, req *kmsg.GetTelemetrySubscriptionsRequest) (kmsg.Response, error) {
	return h.Telemetry.Get(telemetryClient(r), req.ClientInstanceID), nil
}

func telemetryClient(r *Request) clientmetrics.Client {
	s := r.Session
	return clientmetrics.Client{ID: r.Header.ClientID, Software: s.ClientSoftwareName, Version: s.ClientSoftwareVersion, Principal: r.Principal, Address: s.Peer}
}

// isTelemetry names the APIs that are advertised only while a subscription exists.
// Kafka advertises them only with a plugin that receives the metrics.
func isTelemetry(key kmsg.ApiVersionsResponseApiKey) bool {
	return kmsg.Key(key.ApiKey) == kmsg.GetTelemetrySubscriptions || kmsg.Key(key.ApiKey) == kmsg.PushTelemetry
}

// clientsResource is the name of a read-only client-metrics resource. Its configs
// are this broker's clients. With an instance id after it, they are that client's
// points. Each value is JSON. So `ottla client` needs no API of its own.
const clientsResource = "ottla:clients/"

func (h *Handler) telemetryEntries(reqMeter *meter.Meter, name string) (entries []config.Entry, err error) {
	var values []any
	instance, clients := strings.TrimPrefix(name, clientsResource), h.Telemetry.Clients()
	if err := reqMeter.Charge(len(clients) * meter.Size[clientmetrics.Client]()); err != nil {
		return nil, err
	}
	for _, c := range clients {
		switch instance {
		case "":
			values = append(values, c)
		case c.Instance:
			for _, p := range c.Points {
				values = append(values, p)
			}
		}
	}
	for i, v := range values {
		text, err := json.Marshal(v)
		if err == nil {
			err = reqMeter.Charge(len(text))
		}
		if err != nil {
			return nil, err
		}
		entries = append(entries, config.Entry{Name: strconv.Itoa(i), Value: new(string(text)), Source: config.SourceClientMetrics, ReadOnly: true, Type: config.String})
	}
	return entries, nil
}
