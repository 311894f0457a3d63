package monitoring

// security adds the logins of each listener that has any, and the audit log.
func (s *scrape) security() {
	const prefix = "kafka_server_socket_server_metrics_"
	failed := func(listener string, n int64) {
		s.counter(prefix+"failed_authentication_total", "Failed TLS handshakes and logins.", n, "listener", listener)
	}
	if s.Security != nil && s.Security.Secured() && s.Security.Listener("HTTP") == nil {
		failed("HTTP", s.Security.FailedHTTPLogins().Load())
	}
	for _, l := range s.Security.Listeners() {
		if l.TLS() == nil && !l.SASL() {
			continue
		}
		s.counter(prefix+"successful_authentication_total", "Connections that logged in.", l.Logins.Load(), "listener", l.Name())
		failed(l.Name(), l.FailedLogins.Load())
		s.counter(prefix+"successful_reauthentication_total", "Renewed sessions.", l.Relogins.Load(), "listener", l.Name())
		s.counter(prefix+"failed_reauthentication_total", "Failed renewals of sessions.", l.FailedRelogins.Load(), "listener", l.Name())
		s.gauge(prefix+"expired_connections_killed_count", "Connections closed because their session had ended.", float64(l.Expired.Load()), "listener", l.Name())
		if end := l.Expiry(); !end.IsZero() {
			s.gauge("ottla_certificate_expiry_timestamp_seconds", "When the first certificate of the key store expires.", float64(end.Unix()), "listener", l.Name())
		}
	}
	if s.Security != nil && s.Security.Authorizer != nil {
		denied, dropped := s.Audit()
		s.counter("ottla_authorization_denied_total", "Operations that the authorizer denied.", denied)
		s.counter("ottla_audit_dropped_total", "Events that did not reach ottla.audit.topic.", dropped)
	}
}
