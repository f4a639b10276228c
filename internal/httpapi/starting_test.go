package httpapi

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"testing"

	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

// A probe that was accepted just before the start ended is answered.
func TestProbeAtTheEndOfTheStart(t *testing.T) {
	t.Parallel()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	accepted, stopped := make(chan struct{}), make(chan struct{})
	stop := WhileStarting(ln, nil, func() string { accepted <- struct{}{}; return "starting" })
	probe, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer probe.Close()
	<-accepted
	go func() { stop(); close(stopped) }()
	if _, err := ln.Accept(); err == nil { // it returns when stop interrupts the listener
		t.Fatal("an unexpected connection")
	}
	if _, err := io.WriteString(probe, "GET /healthz HTTP/1.0\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	resp, err := http.ReadResponse(bufio.NewReader(probe), nil)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("the probe got %v, %v", resp, err)
	}
	<-stopped
}

func TestProbeThatOffersHTTP2DuringTheStart(t *testing.T) {
	t.Parallel()
	keyring, err := tlsnet.SelfSigned()
	if err != nil {
		t.Fatal(err)
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	defer WhileStarting(ln, keyring, func() string { return "starting" })()
	client := http.Client{Transport: &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	resp, err := client.Get("https://" + ln.Addr().String() + "/healthz")
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("the probe got %v, %v", resp, err)
	}
	resp.Body.Close()
}
