package distrikv

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"unicode/utf8"
)

// A credentials file has the format of topology/access/README.md. No message quotes its contents.
const (
	maxCredentialsBytes = 1 << 20
	maxServerKeys       = 4
	// Less than the shortest token, whose first characters may happen to name a folder.
	maxShownMissing = 24
)

var (
	tokenPattern     = regexp.MustCompile(`^[A-Za-z0-9._~+/=-]{32,256}$`)
	serverKeyPattern = regexp.MustCompile(`^[A-Za-z0-9.:+=^!/*?&<>()\[\]{}@%$#-]{40}$`)
	fileNamePattern  = regexp.MustCompile(`^[^{\n]*\.(json|pem|token)$`)
)

type credentials struct {
	token      string
	roots      *x509.CertPool // nil for the system's
	allowsOpen bool
}

func readCredentials(path string) (credentials, error) {
	var data []byte
	file, err := os.Open(path)
	if err == nil {
		defer file.Close()
		data, err = io.ReadAll(io.LimitReader(file, maxCredentialsBytes+1))
	}
	var ofPath *fs.PathError
	if errors.As(err, &ofPath) { // the path may be a secret
		return credentials{}, ofPath.Err
	}
	return parseCredentials(data)
}

func parseCredentials(data []byte) (parsed credentials, err error) {
	fields, err := credentialsFields(data)
	if err != nil {
		return parsed, err
	}
	var ca string
	var keys []any
	targets := map[string]any{"token": &parsed.token, "ca": &ca, "server_keys": &keys, "allow_open": &parsed.allowsOpen}
	for _, name := range sortedKeys(fields) {
		if targets[name] == nil {
			return parsed, errors.New("the only fields are token, ca, server_keys and allow_open")
		}
		if string(fields[name]) == "null" || json.Unmarshal(fields[name], targets[name]) != nil {
			return parsed, fmt.Errorf("the field %q has an invalid value", name)
		}
	}
	if !tokenPattern.MatchString(parsed.token) {
		return parsed, errors.New("a token must have 32 to 256 characters: letters, digits and -._~+/=")
	}
	if !areServerKeys(keys) { // this client needs none, but a file must be valid for all clients or for none
		return parsed, errors.New("server_keys must list 1 to 4 public node keys")
	}
	if ca != "" {
		if parsed.roots = x509.NewCertPool(); !parsed.roots.AppendCertsFromPEM([]byte(ca)) {
			return parsed, errors.New(`"ca" holds no certificate in PEM format`)
		}
	}
	return parsed, nil
}

func credentialsFields(data []byte) (fields map[string]json.RawMessage, err error) {
	const expected = "expected a credentials file in JSON and UTF-8, such as admin.json"
	text := bytes.TrimPrefix(data, []byte("\uFEFF"))
	var syntax *json.SyntaxError
	switch err = json.Unmarshal(text, &fields); {
	case len(data) > maxCredentialsBytes:
		return nil, errors.New("it is larger than 1 MiB")
	case len(bytes.TrimSpace(text)) == 0:
		return nil, errors.New("it is empty")
	case bytes.IndexByte(text, 0) >= 0:
		return nil, errors.New("it is UTF-16 or binary; save it as UTF-8")
	case errors.As(err, &syntax) && utf8.Valid(text):
		line := 1 + bytes.Count(text[:larger(syntax.Offset-1, 0)], []byte("\n"))
		return nil, fmt.Errorf("%s. Line %d has a syntax error; JSON allows no comments or trailing commas", expected, line)
	case err != nil || fields == nil || !utf8.Valid(text):
		return nil, errors.New(expected)
	}
	return fields, nil
}

func areServerKeys(keys []any) bool {
	for _, key := range keys {
		if text, _ := key.(string); !serverKeyPattern.MatchString(text) {
			return false
		}
	}
	return len(keys) > 0 && len(keys) <= maxServerKeys
}

// printablePath hides a path that names no file, because it may be a secret that was given in place of its file.
func printablePath(path string) string {
	known := path // the part that exists
	for known != "" {
		if _, err := os.Stat(known); err == nil {
			break
		}
		known = known[:strings.LastIndexByte(known[:len(known)-1], os.PathSeparator)+1]
	}
	if len(path)-len(known) <= maxShownMissing || fileNamePattern.MatchString(path) && !strings.Contains(path, "dkv_") {
		return path
	}
	return known + "(hidden: expected a path, but this may be a secret)"
}
