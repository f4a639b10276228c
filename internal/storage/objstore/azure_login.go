package objstore

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/runtime"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/security/publicca"
)

const azureScope = "https://storage.azure.com/.default"

// azureLogin authorizes requests. It adds a key's signature or a SAS token below the HTTP client, whose errors
// quote URLs. An identity's tokens come from its policies.
type azureLogin struct {
	next     http.RoundTripper
	sign     func(*http.Request) error // nil with an identity
	policies []policy.Policy
}

// newAzureLogin makes no request. The kind is explicit, so that nothing probes a metadata address.
func newAzureLogin(account string, https bool, o Options) (*azureLogin, error) {
	l, a := &azureLogin{next: o.Transport}, o.Azure
	if l.next == nil {
		l.next = azureTransport(http.ProxyFromEnvironment)
	}
	switch a.Auth {
	case "key":
		l.sign = func(r *http.Request) error { return signWithKey(r, account, a) }
	case "sas":
		l.sign = a.addSAS
	case "workload-identity", "managed-identity":
		if !https || a.SecretFile != "" {
			return nil, fmt.Errorf("--azure-auth %s needs an https endpoint, and takes no --azure-secret-file", a.Auth)
		}
		credential, err := azureIdentity(a.Auth, o.Transport)
		if err != nil {
			return nil, fmt.Errorf("--azure-auth %s: %w", a.Auth, err)
		}
		l.policies = []policy.Policy{runtime.NewBearerTokenPolicy(credential, []string{azureScope}, nil)}
		return l, nil
	default:
		return nil, fmt.Errorf("--azure-auth is %.20q: use key, sas, workload-identity or managed-identity", a.Auth)
	}
	return l, l.sign(&http.Request{URL: new(url.URL), Header: http.Header{}}) // a missing or malformed secret is reported now
}

func azureTransport(proxy func(*http.Request) (*url.URL, error)) http.RoundTripper {
	t := dial.HTTP(dial.TCP(defaultStall))
	t.Proxy, t.TLSClientConfig = proxy, &tls.Config{RootCAs: publicca.System()}
	t.MaxIdleConnsPerHost, t.IdleConnTimeout, t.DisableCompression = maxCalls, time.Minute, true
	return t
}

// azureIdentity takes its settings from Azure's usual environment variables. The transport may be nil.
func azureIdentity(kind string, transport http.RoundTripper) (azcore.TokenCredential, error) {
	options := func(proxy func(*http.Request) (*url.URL, error)) azcore.ClientOptions {
		return azcore.ClientOptions{Transport: &http.Client{Transport: cmp.Or(transport, azureTransport(proxy)), Timeout: defaultStall}}
	}
	if kind == "workload-identity" { // discovery would ask Azure's public cloud about AZURE_AUTHORITY_HOST
		return azidentity.NewWorkloadIdentityCredential(&azidentity.WorkloadIdentityCredentialOptions{
			ClientOptions: options(http.ProxyFromEnvironment), DisableInstanceDiscovery: true,
		})
	}
	managed := &azidentity.ManagedIdentityCredentialOptions{ClientOptions: options(nil)} // a proxy cannot reach this machine's metadata
	if id := os.Getenv("AZURE_CLIENT_ID"); id != "" {
		managed.ID = azidentity.ClientID(id)
	}
	return azidentity.NewManagedIdentityCredential(managed)
}

// RoundTrip implements http.RoundTripper.
func (l *azureLogin) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("X-Ms-Date", time.Now().UTC().Format(http.TimeFormat))
	if l.sign != nil {
		if err := l.sign(r); err != nil {
			return nil, err
		}
	}
	return l.next.RoundTrip(r)
}

func (a AzureOptions) secret(variable string) (string, error) {
	if a.SecretFile == "" {
		if secret := strings.TrimSpace(os.Getenv(variable)); secret != "" {
			return secret, nil
		}
		return "", fmt.Errorf("--azure-auth %s needs --azure-secret-file or %s", a.Auth, variable)
	}
	secret, err := textio.ReadSecret(textio.ExpandHome(a.SecretFile))
	if err != nil {
		return "", fmt.Errorf("--azure-secret-file: %w", err)
	}
	return strings.TrimSpace(secret), nil
}

// sas returns the SAS token, and its fields.
func (a AzureOptions) sas() (token string, fields url.Values, err error) {
	token, err = a.secret("AZURE_STORAGE_SAS_TOKEN")
	if err != nil {
		return "", nil, err
	}
	token = token[strings.IndexByte(token, '?')+1:] // the portal also offers it with a question mark, or a whole URL
	fields, err = url.ParseQuery(token)
	if err != nil || !fields.Has("sig") || strings.ContainsAny(token, " \t\r\n") {
		return "", nil, errors.New("the SAS token is malformed: it must look like sv=…&sig=…")
	}
	return token, fields, nil
}

func (a AzureOptions) addSAS(r *http.Request) error {
	token, _, err := a.sas()
	if err != nil {
		return err
	}
	r.URL.RawQuery = strings.TrimPrefix(r.URL.RawQuery+"&"+token, "&")
	return nil
}

// sasExpiry returns when the SAS token ends, or the delegation key that signed it. It returns zero if there is no
// token, or if only a stored access policy has that time.
func (a AzureOptions) sasExpiry() (expiry time.Time) {
	if a.Auth != "sas" {
		return expiry
	}
	_, fields, _ := a.sas() // a token that cannot be read has no fields
	for _, field := range []string{"se", "ske"} {
		for _, layout := range []string{time.RFC3339, "2006-01-02T15:04Z07:00", time.DateOnly} {
			at, err := time.Parse(layout, fields.Get(field))
			if err == nil && (expiry.IsZero() || at.Before(expiry)) {
				expiry = at
			}
		}
	}
	return expiry
}

// explainDenial adds a remedy to an azureError that refuses the credentials. Only then does a token count as expired,
// and by the store's clock.
func (a AzureOptions) explainDenial(err error) error {
	now := time.Now()
	if denial, ok := errors.AsType[*azureError](err); ok && !denial.date.IsZero() {
		now = denial.date
	}
	expiry := a.sasExpiry()
	if expiry.IsZero() || expiry.After(now) {
		return fmt.Errorf("%w; check the credentials for --azure-auth %s, their permissions, and this machine's clock", err, a.Auth)
	}
	source := "AZURE_STORAGE_SAS_TOKEN, and restart"
	if a.SecretFile != "" {
		source = a.SecretFile
	}
	return fmt.Errorf("the SAS token expired at %s: put a new one in %s: %w", expiry.UTC().Format(time.RFC3339), source, err)
}

// signWithKey follows "Authorize with Shared Key" in the reference of Azure Storage's REST API.
func signWithKey(r *http.Request, account string, a AzureOptions) error {
	secret, err := a.secret("AZURE_STORAGE_KEY")
	if err != nil {
		return err
	}
	key, err := base64.StdEncoding.DecodeString(secret)
	if err != nil {
		return errors.New("the account's key is not base64: give only the key, and not a connection string")
	}
	length := ""
	if r.ContentLength > 0 {
		length = strconv.FormatInt(r.ContentLength, 10)
	}
	// The empty lines are for headers that no request here has: encoding, language, date, conditions and Range.
	lines := []string{r.Method, "", "", length, r.Header.Get("Content-Md5"), r.Header.Get("Content-Type"), "", "", "", "", "", ""}
	own := make(map[string]string)
	for name, values := range r.Header {
		if name = strings.ToLower(name); strings.HasPrefix(name, "x-ms-") {
			own[name] = values[0]
		}
	}
	for _, name := range slices.Sorted(maps.Keys(own)) {
		lines = append(lines, name+":"+own[name])
	}
	lines = append(lines, "/"+account+r.URL.EscapedPath())
	query := r.URL.Query()
	for _, name := range slices.Sorted(maps.Keys(query)) {
		lines = append(lines, name+":"+query.Get(name))
	}
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(strings.Join(lines, "\n")))
	r.Header.Set("Authorization", "SharedKey "+account+":"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	return nil
}
