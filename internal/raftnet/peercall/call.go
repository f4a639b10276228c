package peercall

import (
	"context"
	"fmt"

	"github.com/raftsman/raftsman/internal/raftnet"
)

// The parts of *raftnet.Net that calls and notices use.
type (
	// A Caller sends requests, and waits for their responses.
	Caller interface {
		Call(ctx context.Context, node int32, class raftnet.Class, kind byte, payload []byte) ([]byte, error)
	}
	// A Sender sends notices.
	Sender interface {
		Send(node int32, kind byte, payload []byte)
	}
	// A Receiver passes the messages that arrive to their handlers.
	Receiver interface {
		Handle(kind byte, handler func(from int32, payload []byte) ([]byte, error))
		HandleWaiting(kind byte, handler func(from int32, payload []byte) ([]byte, error))
	}
)

// A Call is a kind of request to another node, with its response.
type Call[Request, Response any] struct {
	Kind     Kind
	request  Codec[Request]
	response Codec[Response]
}

// NewCall declares a call. It panics if the kind is one-way.
func NewCall[Request, Response any](kind Kind, request Codec[Request], response Codec[Response]) Call[Request, Response] {
	if kind.mode == oneWay {
		panic(fmt.Sprintf("BUG: %s is a notice, and is declared as a call", kind.Name))
	}
	return Call[Request, Response]{Kind: kind, request: request, response: response}
}

// JSONCall declares a call whose request and response are JSON.
func JSONCall[Request, Response any](kind Kind) Call[Request, Response] {
	return NewCall(kind, JSON[Request](), JSON[Response]())
}

// WithResponse is for a JSON call whose request decides the type of the response, and whose handler
// therefore returns any. It gives senders the same call with one of those types.
func WithResponse[Response, Request any](c Call[Request, any]) Call[Request, Response] {
	return NewCall(c.Kind, c.request, JSON[Response]())
}

// Do sends a request to another node, and waits for the response. It returns the errors of raftnet.Net.Call
// unchanged. A malformed response is an error too, which comes with whatever was decoded.
func (c Call[Request, Response]) Do(ctx context.Context, net Caller, node int32, request Request) (Response, error) {
	var none Response
	payload, err := c.request.Encode(request)
	if err != nil {
		return none, fmt.Errorf("encode a %s request: %w", c.Kind.Name, err)
	}
	class := raftnet.Bulk
	if c.Kind.mode == control {
		class = raftnet.Control
	}
	payload, err = net.Call(ctx, node, class, c.Kind.Number, payload)
	if err != nil {
		return none, err
	}
	response, err := c.response.Decode(payload)
	if err != nil {
		return response, fmt.Errorf("malformed %s response from node %d: %w", c.Kind.Name, node, err)
	}
	return response, nil
}

// Handle registers the call's handler, before the network starts. The caller gets the handler's error as
// a *raftnet.RemoteError. A malformed request fails in the same way, and does not reach the handler.
func (c Call[Request, Response]) Handle(net Receiver, handler func(from int32, request Request) (Response, error)) {
	handlePayload := func(from int32, payload []byte) ([]byte, error) {
		request, err := c.request.Decode(payload)
		if err != nil {
			return nil, fmt.Errorf("malformed %s request from node %d: %w", c.Kind.Name, from, err)
		}
		response, err := handler(from, request)
		if err != nil {
			return nil, err
		}
		return c.response.Encode(response)
	}
	if c.Kind.mode == bulkWaiting {
		net.HandleWaiting(c.Kind.Number, handlePayload)
	} else {
		net.Handle(c.Kind.Number, handlePayload)
	}
}

// A Notice is a kind of one-way message. It may be lost, and its sender never learns whether it has arrived.
type Notice[Message any] struct {
	Kind  Kind
	codec Codec[Message]
}

// NewNotice declares a notice. It panics unless the kind is one-way.
func NewNotice[Message any](kind Kind, codec Codec[Message]) Notice[Message] {
	if kind.mode != oneWay {
		panic(fmt.Sprintf("BUG: %s is a call, and is declared as a notice", kind.Name))
	}
	return Notice[Message]{Kind: kind, codec: codec}
}

// JSONNotice declares a notice whose message is JSON.
func JSONNotice[Message any](kind Kind) Notice[Message] {
	return NewNotice(kind, JSON[Message]())
}

// Send encodes a message once, and queues it for each of the nodes. It never blocks.
// It panics if the message cannot be encoded.
func (n Notice[Message]) Send(net Sender, message Message, nodes ...int32) {
	payload, err := n.codec.Encode(message)
	if err != nil {
		panic(fmt.Sprintf("BUG: encode a %s notice: %v", n.Kind.Name, err))
	}
	for _, node := range nodes {
		net.Send(node, n.Kind.Number, payload)
	}
}

// Handle registers the notice's handler, before the network starts. A malformed notice is dropped.
func (n Notice[Message]) Handle(net Receiver, handler func(from int32, message Message)) {
	net.Handle(n.Kind.Number, func(from int32, payload []byte) ([]byte, error) {
		message, err := n.codec.Decode(payload)
		if err != nil {
			return nil, fmt.Errorf("malformed %s notice from node %d: %w", n.Kind.Name, from, err)
		}
		handler(from, message)
		return nil, nil
	})
}
