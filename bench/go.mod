module ottla/bench

go 1.26.0

require (
	github.com/twmb/franz-go v1.22.3
	github.com/twmb/franz-go/pkg/kmsg v1.15.1
	ottla/interop v0.0.0
)

require (
	github.com/go-jose/go-jose/v4 v4.1.9 // indirect
	github.com/klauspost/compress v1.20.3 // indirect
	github.com/pierrec/lz4/v4 v4.1.33 // indirect
	github.com/tidwall/btree v1.8.2 // indirect
	golang.org/x/crypto v0.57.0 // indirect
	ottla v0.0.0 // indirect
	software.sslmate.com/src/go-pkcs12 v0.7.4 // indirect
)

replace ottla/interop => ../interop

replace ottla => ../
