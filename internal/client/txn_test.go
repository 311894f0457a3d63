package client_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/testkit/race"
)

func TestListOfTooManyTransactionalIDsSaysSo(t *testing.T) {
	race.Skip(t)
	onNodes(t, 1, func(r *rig) {
		req := kmsg.NewPtrInitProducerIDRequest()
		for i := range 2300 { // their names exceed the largest response
			req.TransactionalID, req.TransactionTimeoutMillis = new(fmt.Sprint(strings.Repeat("x", 30_000), i)), 1000
			r.Await("the id", func() bool {
				resp, err := req.RequestWith(r.Context(), r.Kafka)
				return err == nil && kerr.ErrorForCode(resp.ErrorCode) == nil
			})
		}
		cl := r.NewClient(kgo.RequestRetries(0))
		if _, err := client.ListTxns(r.Context(), cl, nil, nil); !errors.Is(err, client.ErrTooManyTxns) {
			r.Errorf("got %.200v", err)
		}
		r.Check(client.ListTxns(r.Context(), cl, nil, []string{"Ongoing"}))
	})
}
