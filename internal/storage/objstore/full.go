package objstore

import (
	"errors"
	"net/http"
	"strings"
	"syscall"

	"github.com/minio/minio-go/v7"
)

// IsFull reports whether a store has refused a write for lack of space or quota.
func IsFull(err error) bool {
	if response, ok := errors.AsType[minio.ErrorResponse](err); ok {
		return response.StatusCode == http.StatusInsufficientStorage || strings.Contains(response.Code, "QuotaExceeded")
	}
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}
