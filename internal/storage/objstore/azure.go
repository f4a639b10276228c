package objstore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/runtime"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/streaming"

	"github.com/raftsman/raftsman/internal/base/units"
)

const (
	// azureVersion of the Blob service's API takes 5,000 MiB in one request, which is more than any object has.
	azureVersion = "2021-12-02"
	// maxAzurePage bounds a page of a listing, which has up to 5,000 blobs.
	maxAzurePage = 32 << 20
	maxAzureSkew = 15 * time.Minute
)

// AzureOptions say how to reach Azure Blob Storage.
type AzureOptions struct {
	// Endpoint is the account's URL; default https://ACCOUNT.blob.core.windows.net.
	Endpoint string
	// Auth is "key", "sas", "workload-identity" or "managed-identity". It has no default.
	Auth string
	// SecretFile has the key or the SAS token, and is read for each request. Default: the
	// variable AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN.
	SecretFile string
}

// azureStore makes the Blob service's five requests itself, because Microsoft's azblob depends on Apache Arrow.
type azureStore struct {
	downloads
	pipeline                   runtime.Pipeline
	endpoint                   string
	login                      AzureOptions
	account, container, prefix string
	throttleTimeout            time.Duration
	namespace                  atomic.Int32 // a namespace
}

var azureLocation = regexp.MustCompile(`^azure://([a-z0-9]{3,24})/([a-z0-9][a-z0-9-]{1,61}[a-z0-9])(/[^?#]*)?$`)

func openAzure(where string, o Options) (Store, error) {
	parts := azureLocation.FindStringSubmatch(where)
	if parts == nil {
		return nil, fmt.Errorf("%q: name a storage account and a container in lower case, as in azure://ACCOUNT/CONTAINER/PREFIX, and no parameters", Redact(where))
	}
	s := &azureStore{login: o.Azure, account: parts[1], container: parts[2], prefix: strings.Trim(parts[3], "/"), throttleTimeout: o.ThrottleTimeout}
	s.downloads, s.endpoint = downloads{s}, strings.TrimRight(cmp.Or(o.Azure.Endpoint, "https://"+s.account+".blob.core.windows.net"), "/")
	u, err := url.Parse(s.endpoint)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || Redact(s.endpoint) != s.endpoint {
		return nil, fmt.Errorf("--azure-endpoint is %q: use https://HOST, or http://HOST:PORT/ACCOUNT for an emulator; a SAS token behind it belongs in --azure-secret-file", Redact(s.endpoint))
	}
	login, err := newAzureLogin(s.account, u.Scheme == "https", o)
	if err != nil {
		return nil, err
	}
	s.pipeline = runtime.NewPipeline("raftsman", "v1", runtime.PipelineOptions{PerRetry: login.policies}, &policy.ClientOptions{
		Transport: &http.Client{
			Transport:     stallGuard{login, cmp.Or(o.Stall, defaultStall)},
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }, // the credentials would follow
		},
		Retry: policy.RetryOptions{MaxRetries: maxTries - 1, RetryDelay: retryAfter / 2},
	})
	return newCancellable(s), nil
}

func (s *azureStore) String() string {
	return strings.TrimRight("azure://"+s.account+"/"+s.container+"/"+s.prefix, "/")
}

func (s *azureStore) key(name string) string { return strings.TrimPrefix(s.prefix+"/"+name, "/") }

// blobPath is the part of an object's URL that follows the container.
func (s *azureStore) blobPath(name string) string {
	return (&url.URL{Path: "/" + s.key(name)}).EscapedPath()
}

// An azureRequest is for the container's URL with a suffix.
type azureRequest struct {
	method, suffix string
	header         map[string]string
	body           *io.SectionReader
}

// send repeats a request while it is throttled, and returns a response that is a success.
func (s *azureStore) send(ctx context.Context, r azureRequest) (resp *http.Response, err error) {
	err = repeatThrottled(ctx, s.throttleTimeout, func() error {
		req, err := runtime.NewRequest(ctx, r.method, s.endpoint+"/"+s.container+r.suffix)
		if err == nil && r.body != nil {
			err = req.SetBody(streaming.NopCloser(io.NewSectionReader(r.body, 0, r.body.Size())), contentType)
		}
		if err != nil {
			return err
		}
		req.Raw().Header.Set("X-Ms-Version", azureVersion)
		for name, value := range r.header {
			req.Raw().Header.Set(name, value)
		}
		runtime.SkipBodyDownload(req)
		if resp, err = s.pipeline.Do(req); err != nil {
			return err
		}
		return checkAzureResponse(resp)
	})
	return resp, err
}

// checkAzureResponse closes a response that it refuses. Azure compares clocks only for requests with a
// key, and pruning backups by their age relies on that.
func checkAzureResponse(resp *http.Response) error {
	if resp.StatusCode/100 != 2 {
		return azureErrorOf(resp)
	}
	if theirs, err := http.ParseTime(resp.Header.Get("Date")); err == nil && time.Since(theirs).Abs() > maxAzureSkew {
		_ = resp.Body.Close() // it was not read
		return fmt.Errorf("this machine's clock differs from the store's by %v: correct it", units.Span(time.Since(theirs).Abs()))
	}
	return nil
}

// change sends a request whose response has no content. Only the service's own status counts as done.
func (s *azureStore) change(ctx context.Context, r azureRequest, want int) error {
	resp, err := s.send(ctx, r)
	if err != nil {
		return err
	}
	if resp.StatusCode != want {
		return azureErrorOf(resp)
	}
	return resp.Body.Close()
}

// Put implements Store.
func (s *azureStore) Put(ctx context.Context, name string, data []byte) error {
	return s.Upload(ctx, name, io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data))), md5.Sum(data))
}

// Upload implements Store.
func (s *azureStore) Upload(ctx context.Context, name string, data *io.SectionReader, sum [md5.Size]byte) error {
	header := map[string]string{"X-Ms-Blob-Type": "BlockBlob", "Content-Md5": base64.StdEncoding.EncodeToString(sum[:])}
	return s.writeIfFlat(ctx, name, func() error {
		return s.explain("write", name, s.change(ctx, azureRequest{http.MethodPut, s.blobPath(name), header, data}, http.StatusCreated))
	})
}

// Delete implements Store.
func (s *azureStore) Delete(ctx context.Context, name string) error {
	err := s.explain("delete", name, s.change(ctx, azureRequest{method: http.MethodDelete, suffix: s.blobPath(name)}, http.StatusAccepted))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func (s *azureStore) download(ctx context.Context, name, byteRange string) (response, error) {
	r := azureRequest{method: http.MethodGet, suffix: s.blobPath(name)}
	if byteRange != "" {
		r.header = map[string]string{"X-Ms-Range": byteRange}
	}
	resp, err := s.send(ctx, r)
	if err != nil {
		return response{}, err
	}
	return response{resp.Body, resp.ContentLength, resp.Header.Get("Content-Range")}, nil
}

// azurePage is a response to List Blobs. Only an empty NextMarker ends a listing: a page before that may have no blob.
type azurePage struct {
	XMLName    xml.Name    `xml:"EnumerationResults"`
	Blobs      []azureBlob `xml:"Blobs>Blob"`
	NextMarker string
}

// An azureBlob is an entry of a listing.
type azureBlob struct {
	Name string
	Size int64  `xml:"Properties>Content-Length"`
	Type string `xml:"Properties>ResourceType"` // "file" or "directory" with a hierarchical namespace, and else empty
}

// List implements Store.
func (s *azureStore) List(ctx context.Context, prefix string, each func(name string, bytes int64) error) error {
	var files []azureBlob // a hierarchical namespace has another order
	err := s.eachBlob(ctx, prefix, func(blob azureBlob) error {
		if blob.Type == "" {
			return each(blob.Name, blob.Size)
		}
		if blob.Type != "directory" {
			files = append(files, blob)
		}
		return nil
	})
	if err != nil {
		return err
	}
	slices.SortFunc(files, func(a, b azureBlob) int { return cmp.Compare(a.Name, b.Name) })
	for _, file := range files {
		if err := each(file.Name, file.Size); err != nil {
			return err
		}
	}
	return nil
}

// eachBlob passes on the entries of all pages, with names that are relative to the store's location.
func (s *azureStore) eachBlob(ctx context.Context, prefix string, each func(azureBlob) error) error {
	query := url.Values{"restype": {"container"}, "comp": {"list"}, "prefix": {s.key(prefix)}}
	for {
		page, err := s.listPage(ctx, query)
		if err != nil {
			return s.explain("list", prefix, err)
		}
		for _, blob := range page.Blobs {
			blob.Name = strings.TrimPrefix(blob.Name, s.key(""))
			if err := each(blob); err != nil {
				return err
			}
		}
		if page.NextMarker == "" {
			return nil
		}
		query.Set("marker", page.NextMarker)
	}
}

func (s *azureStore) listPage(ctx context.Context, query url.Values) (page azurePage, _ error) {
	for tries := 1; ; tries++ {
		resp, err := s.send(ctx, azureRequest{method: http.MethodGet, suffix: "?" + strings.ReplaceAll(query.Encode(), "+", "%20")})
		if err != nil {
			return page, err
		}
		text, err := readAll(resp.Body, maxAzurePage)
		_ = resp.Body.Close() // it was only read
		if err == nil {
			err = xml.Unmarshal(text, &page)
			return page, err
		}
		if !pause(ctx, tries) {
			return page, err
		}
	}
}

// An azureError is a response that is no success.
type azureError struct {
	status        int
	date          time.Time // by the store's clock, if it has told that
	Code, Message string
}

// azureErrorOf closes the response. It keeps only a message's first line, because the details quote signatures.
func azureErrorOf(resp *http.Response) error {
	defer resp.Body.Close()
	e := &azureError{status: resp.StatusCode}
	_ = xml.NewDecoder(io.LimitReader(resp.Body, 64<<10)).Decode(e) // a proxy's response is not XML
	e.Code = cmp.Or(resp.Header.Get("X-Ms-Error-Code"), e.Code)
	e.Message, _, _ = strings.Cut(e.Message, "\n")
	e.date, _ = http.ParseTime(resp.Header.Get("Date"))
	return e
}

func (e *azureError) Error() string {
	if e.Code == "" {
		return fmt.Sprintf("the response has the status %d and is not from Azure Blob Storage: check --azure-endpoint and any proxy", e.status)
	}
	return fmt.Sprintf("%.100s (%d): %.300s", e.Code, e.status, e.Message)
}

func (s *azureStore) explain(what, name string, err error) error {
	switch status, code := refusalOf(err); {
	case err == nil:
		return nil
	case status == http.StatusNotFound && code == "BlobNotFound" && what != "list": // an endpoint that includes the container gives that
		return fmt.Errorf("%s in %s: %w", name, s, fs.ErrNotExist)
	case errors.Is(err, fs.ErrNotExist): // a file of the credentials, which must not pass for a missing object
		err = errors.New(err.Error())
	case status == http.StatusForbidden || status == http.StatusUnauthorized:
		err = s.login.explainDenial(err)
	}
	return fmt.Errorf("%s %s in %s at %s: %w", what, name, s, s.endpoint, err)
}
