package holdfast

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"
)

var (
	errGateway = errors.New("not from a Holdfast node")

	errClientCertificate = errors.New("a gateway may require a valid client certificate: check " +
		"ClientCertFile (HOLDFAST_CLIENT_CERT_FILE, which needs HOLDFAST_PRESENT_CLIENT_CERT=true)")

	errWrongName = errors.New("a gateway or proxy has probably changed the encoding of the path: make it forward paths unchanged")

	// The tls package does not export the type of the alerts that it receives.
	certificateAlertPattern = regexp.MustCompile(`remote error: tls: (.*certificate|handshake failure)`)
	certificatePagePattern  = regexp.MustCompile(`(?i)(SSL|TLS|client) certificate`)
)

// explainTLS adds what to check to the failure of a handshake, and returns other errors unchanged.
func explainTLS(err error) error {
	switch {
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return fmt.Errorf("%w: check %s", err, caOption)
	case errors.As(err, new(x509.HostnameError)):
		return fmt.Errorf("its certificate does not match its address: %w", err)
	case certificateAlertPattern.MatchString(err.Error()):
		return fmt.Errorf("%w, and %w", err, errClientCertificate)
	}
	return err
}

// explainGateway returns the error for a response that is not from a node. It does
// not quote the content, which may repeat a secret header.
func explainGateway(status int, content []byte, prefix, path string) error {
	err := fmt.Errorf("the response with status %d is %w", status, errGateway)
	if status/100 == 4 && certificatePagePattern.Match(content) {
		return fmt.Errorf("%w, and %w", err, errClientCertificate)
	}
	suspicion := suspectPath(prefix, path, "a proxy may have rejected")
	if suspicion != "" && (status == http.StatusBadRequest || status == http.StatusNotFound) {
		return fmt.Errorf("%w, and %s", err, suspicion)
	}
	return err
}

// suspectPath says what a gateway may have done to a path that was not found, or
// returns "" if the path gives no reason.
func suspectPath(prefix, path, slashFault string) string {
	var suspicions []string
	if prefix != "" {
		suspicions = append(suspicions, "the gateway may not serve and strip the path prefix "+prefix)
	}
	if strings.Contains(path, "%2F") {
		suspicions = append(suspicions, slashFault+" the %2F that encodes a slash in the lock name: make it forward paths unchanged")
	}
	return strings.Join(suspicions, ", or ")
}

// isMisconfiguration reports whether the error says more than a later timeout or reset.
func isMisconfiguration(err error) bool {
	return errors.Is(err, errGateway) || errors.Is(err, errClientCertificate) || errors.As(err, new(*tls.CertificateVerificationError))
}
