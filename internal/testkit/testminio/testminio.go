// Package testminio runs a real MinIO on the loopback interface. test/install-minio.sh installs it.
package testminio

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/raftsman/raftsman/internal/testkit/child"
	"github.com/raftsman/raftsman/internal/testkit/freeport"
)

// Bucket is the bucket that Start creates.
const Bucket = "raftsman"

const accessKey, secretKey, region = "testkey", "testsecret", "us-east-1"

// Server is a MinIO process. It keeps its address and its objects when it is started again.
type Server struct {
	child.Process
	Addr string
}

// Start runs the program with its data and its log in dir, and creates Bucket. The caller kills it.
func Start(ctx context.Context, program, dir string) (*Server, error) {
	ports, err := freeport.Find(1)
	if err != nil {
		return nil, err
	}
	addr := fmt.Sprintf("127.0.0.1:%d", ports[0])
	s := &Server{Addr: addr, Process: child.Process{
		Name: "minio", Log: filepath.Join(dir, "minio.log"),
		Args: []string{program, "server", "--quiet", "--address", addr, filepath.Join(dir, "minio")},
		Env: []string{"HOME=" + dir, "MINIO_ROOT_USER=" + accessKey, "MINIO_ROOT_PASSWORD=" + secretKey,
			"MINIO_UPDATE=off", "MINIO_CALLHOME_ENABLE=off", "MINIO_BROWSER=off"},
	}}
	if err := s.Start(); err != nil {
		return nil, err
	}
	if err := s.makeBucket(ctx); err != nil {
		s.Kill()
		return nil, fmt.Errorf("create a bucket: %w", errors.Join(err, s.Err()))
	}
	return s, nil
}

func (s *Server) makeBucket(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	client, err := Client(s.Addr)
	if err != nil {
		return err
	}
	for {
		if err = client.MakeBucket(ctx, Bucket, minio.MakeBucketOptions{}); err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return err
		case <-s.Done():
			return err
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// Client returns a client that never retries, for a Server or a proxy of one.
func Client(addr string) (*minio.Client, error) {
	return minio.New(addr, &minio.Options{Creds: credentials.NewStaticV4(accessKey, secretKey, ""), Region: region, MaxRetries: 1})
}

// NodeFlags returns the flags that make Bucket a node's tiered storage.
func NodeFlags(addr string) []string {
	return []string{"--tiered-storage", "s3://" + Bucket + "/tiered", "--s3-endpoint", "http://" + addr, "--s3-region", region}
}

// NodeEnv returns the environment variables with a node's credentials.
func NodeEnv() []string {
	return []string{"AWS_ACCESS_KEY_ID=" + accessKey, "AWS_SECRET_ACCESS_KEY=" + secretKey, "AWS_SESSION_TOKEN=", "AWS_EC2_METADATA_DISABLED=true"}
}
