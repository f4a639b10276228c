// Package etcdclient connects to etcd, with TLS, authentication and DNS discovery.
package etcdclient
