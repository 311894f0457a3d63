package monitoring

import "ottla/internal/health"

// findings emits a series for each code that a node can report, so that a query can tell 0 from no answer.
func (s *scrape) findings(all []health.Finding) {
	counts := map[health.Code]float64{}
	for _, f := range all {
		counts[f.Code]++
	}
	for _, scope := range []health.Scope{health.OfNode, health.OfBucket, health.OfController} {
		for _, d := range scope.Definitions() {
			s.gauge("ottla_health_findings", "Findings that this node reports to 'ottla cluster health'.",
				counts[d.Code], "code", d.Code.String(), "scope", string(scope))
		}
	}
	s.gauge("ottla_node_warnings", "Warnings of 'ottla cluster health' from this node, such as a wrong clock.",
		float64(len(health.OfNode.Select(all))))
	if s.Tier != nil {
		s.gauge("ottla_bucket_warnings", "Warnings of 'ottla cluster health' about the bucket, such as damaged objects.",
			float64(len(health.OfBucket.Select(all))))
	}
}
