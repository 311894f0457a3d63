package health

// The findings about certificates and the other files of listeners.
var (
	SecuritySettingsRefused = Define(OfNode, "security_settings_refused",
		"A listener has refused a changed certificate, trust store or login, and keeps the old one until the node stops.",
		"Correct the file, or put the old one back, before the node restarts.")
	CertificateExpiring = Define(OfNode, "certificate_expiring",
		"The certificate of a listener or of an authority expires soon.",
		"Renew it. The node reads the new file without a restart.")
	CertificateExpired = Define(OfNode, "certificate_expired",
		"The certificate of a listener or of an authority has expired.",
		"Renew it, or remove an authority that is no longer used.")
	CertificatesDiffer = Define(OfNode, "certificates_differ",
		"Since its certificates have changed, a node cannot open connections to other nodes. No other node may stop.",
		"Give all nodes the new authority, or that node its old files.")
	CertificateUnusable = Define(OfNode, "certificate_unusable",
		"A listener runs with a certificate that clients or other nodes will refuse.",
		"Replace it. The node reads the new file without a restart.")
)
