// Package nodehealth measures a node's disk, links and replicas, and exchanges the results with its peers.
package nodehealth
