//go:build !unix

package broker

// access is Env.Access. Only an attempt tells the rights here.
var access func(name string, write bool) error
