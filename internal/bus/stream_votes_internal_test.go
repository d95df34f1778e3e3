package bus

import (
	"context"
	"errors"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
)

// newConsumer is a consumer that has acknowledged no message.
type newConsumer struct{ jetstream.Consumer }

func (newConsumer) Info(context.Context) (*jetstream.ConsumerInfo, error) {
	return &jetstream.ConsumerInfo{}, nil
}

// closedStreams refuses every access to a stream.
type closedStreams struct{ jetstream.JetStream }

func (closedStreams) Stream(context.Context, string) (jetstream.Stream, error) {
	return nil, errors.New("the stream was opened for a purge")
}

// The embedded server no longer has the fault, so only the request itself shows it.
func TestNoVotesArePurgedBeforeTheFirstIsAcknowledged(t *testing.T) {
	t.Parallel()
	c := &Conn{js: closedStreams{}}
	if err := c.removeStored(t.Context(), newConsumer{}); err != nil {
		t.Error(err)
	}
}
