package monitoring

// repairs are the series of the damaged files that the node has found.
func (s *scrape) repairs() {
	if s.Repairs == nil {
		return
	}
	count, latest := s.Repairs.Read()
	s.counter("ottla_file_repairs_total", "Damaged files that the node has found since its start.", count)
	for _, r := range latest {
		s.gauge("ottla_file_repair_timestamp_seconds", "When the node found each of the last 20 damaged files. The label repair says what it has done.",
			float64(r.At.Unix()), "file", label(r.File), "repair", label(r.What))
	}
}
