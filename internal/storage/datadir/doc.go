// Package datadir locks a node's data directory, and checks that it is whole and whose it is.
package datadir
