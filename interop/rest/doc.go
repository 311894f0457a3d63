// Package rest tests records over HTTP on the real binary: with Confluent's serializers,
// and with schemathesis against the OpenAPI file.
package rest
