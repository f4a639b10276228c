package servecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/localcluster"
)

const (
	advertiseFilePoll = 20 * time.Millisecond
	// advertiseFileRest is how long a line without a line break must stay the same to count as complete.
	advertiseFileRest = 3 * time.Second
	maxAdvertiseFile  = 4096 // bytes, enough for the longest host names of all nodes
)

var errAdvertiseFile = fmt.Errorf("it must be a regular file of at most %d bytes, with the addresses as for --advertise", maxAdvertiseFile)

// advertiseFromFile waits for --advertise-file, and returns the options with its addresses.
func (d *devFlags) advertiseFromFile(ctx context.Context, notes io.Writer) (opts localcluster.Options, err error) {
	if d.node.kafkaAdvertise != "" {
		return opts, exitcode.Invalid(errors.New("give either --advertise or --advertise-file"))
	}
	fmt.Fprintf(notes, "waiting for the address to advertise in %s\n", d.advertiseFile)
	d.node.kafkaAdvertise, err = awaitLine(ctx, d.advertiseFile)
	if err == nil {
		opts, err = d.options()
	}
	if err != nil {
		return opts, fmt.Errorf("--advertise-file %s: %w", d.advertiseFile, err)
	}
	return opts, nil
}

// awaitLine returns the line in a file once it is complete. A copy creates the file before it writes it, and a
// read can see a part of a write.
func awaitLine(ctx context.Context, name string) (string, error) {
	var previous string
	changed := time.Now()
	for {
		text, err := readText(name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", exitcode.Invalid(err)
		}
		if text != previous {
			previous, changed = text, time.Now()
		}
		line := strings.TrimSpace(text)
		complete := strings.HasSuffix(text, "\n") || time.Since(changed) >= advertiseFileRest
		if line != "" && complete {
			return line, nil
		}
		if err := pace.Sleep(ctx, advertiseFilePoll); err != nil {
			return "", err
		}
	}
}

func readText(name string) (string, error) {
	info, err := os.Stat(name)
	if err != nil {
		return "", err
	}
	if !info.Mode().IsRegular() {
		return "", errAdvertiseFile
	}
	file, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, maxAdvertiseFile+1)) // its writer may still be at work
	if len(text) > maxAdvertiseFile {
		return "", errAdvertiseFile
	}
	return string(text), err
}
