// Package registration is a node's presence in etcd: its identity, lease, status and campaign.
package registration
