package main

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"time"
)

// These are other builds of raftsman, named by -base and -released.
const baseSystem, released = "base", "released"

func startRaftsman(ctx context.Context, cfg *config, ps *processes) (*kafkaClient, error) {
	return startNodes(ctx, cfg, ps, cfg.binary("raftsman"), 0, cfg.raftsmanFlags)
}

func otherBuild(name string, program func(*config) string) system {
	return system{name: name, program: program,
		start: func(ctx context.Context, cfg *config, ps *processes) (*kafkaClient, error) {
			return startNodes(ctx, cfg, ps, program(cfg), 0, nil)
		},
		version: func(ctx context.Context, cfg *config) (string, error) { return output(ctx, program(cfg), "version") },
	}
}

// securedRaftsman has mutual TLS on client and peer links, and enforces that many ACLs.
func securedRaftsman(name string, acls int) system {
	return system{name: name, version: raftsmanVersion, start: func(ctx context.Context, cfg *config, ps *processes) (*kafkaClient, error) {
		return startNodes(ctx, cfg, ps, cfg.binary("raftsman"), acls, cfg.raftsmanFlags)
	}}
}

// startNodes starts an etcd and the nodes, with default settings but for flags. With
// acls above zero they are secured.
func startNodes(ctx context.Context, cfg *config, ps *processes, program string, acls int, flags []string) (*kafkaClient, error) {
	ports, err := freePorts(2 + 3*(3+ps.moreNodes+1)) // one node may be added
	if err != nil {
		return nil, err
	}
	etcd, peer := fmt.Sprintf("http://127.0.0.1:%d", ports[0]), fmt.Sprintf("http://127.0.0.1:%d", ports[1])
	if err := ps.spawn("etcd", "etcd", cfg.binary("etcd"), "--name", "e", "--data-dir", filepath.Join(ps.dir, "etcd"),
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--listen-client-urls", etcd,
		"--advertise-client-urls", etcd, "--initial-cluster", "e="+peer, "--logger", "zap", "--log-level", "error"); err != nil {
		return nil, err
	}
	var certs *certificates
	if acls > 0 {
		if certs, err = newCertificates(ps.dir); err != nil {
			return nil, err
		}
	}
	var kafka, web []string
	ps.etcd, ps.addNode = etcd, func() error {
		i := len(kafka)
		p := ports[2+3*i:]
		kafka, web = append(kafka, fmt.Sprintf("127.0.0.1:%d", p[0])), append(web, fmt.Sprintf("127.0.0.1:%d", p[1]))
		name := fmt.Sprintf("node-%d", i+1)
		args := append([]string{program, "serve", "--node-id", fmt.Sprint(i + 1),
			"--data-dir", filepath.Join(ps.dir, name), "--etcd-endpoints", etcd, "--kafka-addr", kafka[i],
			"--http-addr", web[i], "--peer-addr", fmt.Sprintf("127.0.0.1:%d", p[2])},
			flags...)
		if cfg.nodeDelay == 0 { // or the link's writes would count too
			ps.peerPorts = append(ps.peerPorts, p[2])
		} else if far, err := ps.behindDelay(p[2], cfg.nodeDelay); err != nil {
			return err
		} else {
			args = append(args, "--peer-advertise", far)
		}
		if certs != nil {
			args = append(args, "--tls-cert", certs.nodeFiles[i], "--tls-key", certs.nodeFiles[i], "--tls-ca", certs.caFile, "--super-users", adminPrincipal)
		}
		if cfg.fsyncDelay > 0 {
			args = withSlowFsync(args, cfg.fsyncDelay)
		}
		if err := ps.spawn("node", name, args...); err != nil {
			return err
		}
		if certs == nil {
			ps.all[len(ps.all)-1].metrics = "http://" + web[i] + "/metrics"
		}
		return nil
	}
	for range 3 + ps.moreNodes {
		if err := ps.addNode(); err != nil {
			return nil, err
		}
	}
	for _, addr := range web {
		if certs != nil {
			break // they are ready when they enforce the ACLs
		}
		if err := ps.until(ctx, "a raftsman node", time.Minute, func(ctx context.Context) error { return answers(ctx, "http://"+addr+"/readyz") }); err != nil {
			return nil, err
		}
	}
	return connect(ctx, cfg, ps, kafka, certs, acls, time.Minute)
}

// answers says whether a GET is answered with 200.
func answers(ctx context.Context, url string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", url, resp.Status)
	}
	return nil
}

func raftsmanVersion(ctx context.Context, cfg *config) (string, error) {
	return output(ctx, cfg.binary("raftsman"), "version")
}
