package owner

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestWhoseARequestIs(t *testing.T) {
	f := func(principal, agent, passed string, trusted bool, want, wantSoftware string) {
		t.Helper()
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.Header.Set("User-Agent", agent)
		r.Header.Set(Header, passed)
		Watch(fair.NewTable(), func(*http.Request) bool { return trusted }, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			from := netip.MustParseAddr("192.0.2.1")
			caller := Of(r.Context()).Identify(auth.Caller{Principal: principal, Host: from})
			expect.That(caller.Identity("http").String(), Of(r.Context()).Client().Software()).Is(t, want, wantSoftware)
			expect.That(caller.Principal, caller.Host).Is(t, principal, from)
		})).ServeHTTP(httptest.NewRecorder(), r)
	}
	f(auth.Anonymous, "curl/8.5.0 (linux)", "", true, `client id "curl" at 192.0.2.1`, "curl/8.5.0")
	f(auth.Anonymous, "", "", true, "address 192.0.2.1", "")
	f(auth.Anonymous, "app\x1b[2J", "", true, `client id "app" at 192.0.2.1`, "app")
	f("User:alice", "curl/8", "", true, `user "User:alice"`, "curl/8")
	f(auth.Anonymous, "connect-go/1", "10.0.0.7 shop/2", true, `client id "shop" at 10.0.0.7`, "shop/2")
	f(auth.Anonymous, "connect-go/1", "10.0.0.7", true, "address 10.0.0.7", "")
	f(auth.Anonymous, "curl/8", "10.0.0.7 shop/2", false, `client id "curl" at 192.0.2.1`, "curl/8")
	f(auth.Anonymous, "curl/8", "nonsense shop/2", true, `client id "curl" at 192.0.2.1`, "curl/8")
}

// A pipeListener has connections without buffers, for simulated time.
type pipeListener chan net.Conn

func (l pipeListener) Accept() (net.Conn, error) {
	if c, ok := <-l; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (l pipeListener) Close() error   { close(l); return nil }
func (l pipeListener) Addr() net.Addr { return new(net.TCPAddr) }

// A site is a server with room for eight connections.
type site struct {
	ln     pipeListener
	table  *fair.Table
	memory *fair.Pool
}

func onSite(t *testing.T, f func(t *testing.T, s *site)) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{ln: make(pipeListener), table: fair.NewTable()}
		s.memory = s.table.NewPool(fair.HTTPReaders, 100)
		server := &http.Server{Handler: Watch(s.table, nil, s), ConnContext: WithConn}
		go server.Serve(Listen(s.ln, s.table, 8))
		f(t, s)
		server.Close()
		time.Sleep(time.Minute)
	})
}

func (s *site) ServeHTTP(w http.ResponseWriter, hr *http.Request) {
	r := Of(hr.Context())
	client := r.Client()
	switch hr.URL.Path {
	case "/age":
		fmt.Fprint(w, time.Since(r.FirstByte()))
	case "/stream":
		if !r.Stream() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		<-hr.Context().Done()
		fmt.Fprint(w, Interruption(hr.Context()))
	case "/disconnect":
		fmt.Fprint(w, s.table.Disconnect(client, errors.New("disconnected")))
		time.Sleep(2 * settleTime)
		fmt.Fprint(w, " ", hr.Context().Err())
	case "/large":
		r.Interruptible()
		hold := s.memory.Hold(client, r.Memory())
		hold.Force(100)
		defer hold.Release()
		_, _ = w.Write(make([]byte, 10*writeStep))
	}
}

type visitor struct {
	net.Conn
	agent string
}

func (s *site) connect(agent string) visitor {
	near, far := net.Pipe()
	s.ln <- far
	return visitor{Conn: near, agent: agent}
}

func (v visitor) send(path string) visitor {
	fmt.Fprintf(v, "GET %s HTTP/1.1\r\nHost: localhost\r\nUser-Agent: %s\r\n\r\n", path, v.agent)
	synctest.Wait()
	return v
}

// receive returns the status and body of a response, or "closed".
func (v visitor) receive() string {
	resp, err := http.ReadResponse(bufio.NewReader(v), nil)
	if err != nil {
		return "closed"
	}
	body, _ := io.ReadAll(resp.Body)
	return fmt.Sprint(resp.StatusCode, " ", string(body))
}

func TestLeakerLosesItsOwnConnections(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		old := s.connect("app")
		old.send("/").receive()
		for range 100 {
			s.connect("leaker").send("/").receive()
			time.Sleep(50 * time.Millisecond)
		}
		expect.That(old.send("/").receive(), s.connect("app").send("/").receive()).Is(t, "200 ", "200 ")
	})
}

func TestStreamsLeaveRoom(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		first := s.connect("hog").send("/stream")
		ended := make(chan string, 8)
		go func() { ended <- first.receive() }()
		for range 7 {
			next := s.connect("hog").send("/stream")
			go func() { ended <- next.receive() }()
		}
		time.Sleep(time.Minute)
		expect.That(s.connect("hog").send("/stream").receive(), s.connect("hog").send("/").receive(), len(ended)).Is(t, "503 ", "200 ", 0)
		s.connect("app").send("/stream")
		expect.That(<-ended).Is(t, "200 "+(&fair.DisplacedError{Resource: fair.HTTPConnections}).Error())
	})
}

func TestDisconnectEndsAllButItsOwnRequest(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		idle := s.connect("app")
		idle.send("/").receive()
		stream := s.connect("app").send("/stream")
		other := s.connect("other")
		other.send("/").receive()
		own := s.connect("app").send("/disconnect")
		expect.That(stream.receive(), own.receive()).Is(t, "200 disconnected", "200 3 <nil>")
		expect.That(idle.receive(), own.receive(), other.send("/").receive()).Is(t, "closed", "closed", "200 ")
		for _, c := range s.table.Clients() {
			if c.ClientID == "app" {
				expect.That(c.Requests.Load(), c.Sent.Load(), s.table.Connections(c)).Is(t, int64(3), int64(len("disconnected3 <nil>")), 0)
			}
		}
	})
}

func TestRequestBeginsWithItsFirstByte(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		v := s.connect("app")
		for range 2 {
			time.Sleep(time.Second)
			fmt.Fprint(v, "GET /age HT")
			time.Sleep(3 * time.Second)
			fmt.Fprint(v, "TP/1.1\r\nHost: localhost\r\n\r\n")
			expect.That(v.receive()).Is(t, "200 3s")
		}
	})
}

// Among one owner's readers, one that reads slowly keeps its memory.
func TestOnlyStalledReaderLosesItsMemory(t *testing.T) {
	f := func(reads bool, want time.Duration) {
		onSite(t, func(t *testing.T, s *site) {
			v := s.connect("app").send("/large")
			began := time.Now()
			go func() {
				for err := error(nil); reads && err == nil; time.Sleep(time.Second) {
					_, err = io.CopyN(io.Discard, v, writeStep)
				}
			}()
			hold := s.memory.Hold(s.table.Join(fair.Identity{ClientID: "app"}, nil).Client, nil)
			expect.NoError(t, hold.Wait(t.Context(), 100))
			if took := time.Since(began); took < want || took > want+time.Second {
				t.Errorf("the memory was free after %v, want %v", took, want)
			}
		})
	}
	f(false, writeGrace)
	f(true, 9*time.Second)
}
