package main

import "testing"

func TestIsWarm(t *testing.T) {
	for name, c := range map[string]struct {
		compiling []float64 // seconds, in loads of 5 s
		want      bool
	}{
		"too short to tell":        {[]float64{0, 0}, false},
		"a pause of the compilers": {[]float64{4, 4, 0, 0}, false},
		"a fifth of a core":        {[]float64{1, 1, 1}, false},
		"busy only at first":       {[]float64{5, 5, 1, 0.2, 0.2}, true},
	} {
		loads := make([]sample, len(c.compiling))
		for i, seconds := range c.compiling {
			loads[i].Seconds, loads[i].compiling = 5, seconds
		}
		if got := isWarm(loads); got != c.want {
			t.Errorf("%s: warm is %v, want %v", name, got, c.want)
		}
	}
}

func TestKafkaWasCold(t *testing.T) {
	for name, c := range map[string]struct {
		metric  metric
		percent []float64
		want    bool
	}{
		"most rounds":     {compilers, []float64{2, 70, 60}, true},
		"one round":       {compilers, []float64{2, 70, 6}, false},
		"without Kafka":   {compilers, nil, false},
		"no leading case": {p99, []float64{70}, false},
	} {
		r := result{testCase: &testCase{metrics: []metric{c.metric}}, values: []map[kind][]float64{{kafka: c.percent}}}
		if got := r.kafkaWasCold(); got != c.want {
			t.Errorf("%s: cold is %v, want %v", name, got, c.want)
		}
	}
}
