package ottlatest

import (
	"ottla"
	"testing"
)

type Cluster struct {
	_ func() // not comparable
}

func (*Cluster) Addr() string
func (*Cluster) Addrs() (addrs []string)
func (*Cluster) ClusterID() string
func (*Cluster) HTTPAddr() string
func (*Cluster) HTTPAddrs() (addrs []string)
func (*Cluster) Kill(id int)
func (*Cluster) Restart(ids ...int)
func (*Cluster) Pause(id int)
func (*Cluster) Resume(id int)
func (*Cluster) Wait() (err error)
func (*Cluster) Close() (err error)
func InDir(dir string) Option
func Nodes(n int) Option

type Option func(*ottla.Config)

func Start(t testing.TB, options ...Option) *Cluster
func With(properties map[string]string) Option
