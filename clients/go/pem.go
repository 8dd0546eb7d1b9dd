package holdfast

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"regexp"
	"strings"
)

var (
	// certificatePattern also matches a marker outside a well-formed block, which
	// [pem.Decode] would skip silently in a whole file.
	certificatePattern  = regexp.MustCompile(`(?m)^-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----|CERTIFICATE-----`)
	encryptedKeyPattern = regexp.MustCompile(`BEGIN ENCRYPTED PRIVATE KEY|Proc-Type: *4,ENCRYPTED`)
)

const blockRule = "with BEGIN and END on lines of their own, without indentation or a byte order mark"

func parseCAs(files []source) (*x509.CertPool, error) {
	certificates, err := certificatesIn(files[0])
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(certificates)
	return pool, nil
}

// parseClientCertificate takes the chain from the first file, and the key from the last.
func parseClientCertificate(files []source) (*tls.Certificate, error) {
	file, keyFile := files[0], files[len(files)-1]
	chain, err := certificatesIn(file)
	if err != nil {
		return nil, err
	}
	if encryptedKeyPattern.MatchString(keyFile.text) {
		return nil, keyFile.invalid("its private key is encrypted: decrypt it with `openssl pkey`")
	}
	pair, err := tls.X509KeyPair(chain, []byte(keyFile.text))
	if err != nil {
		return nil, fmt.Errorf("invalid %s: it must contain the private key of the first certificate in %s, in PEM %s: %w",
			keyFile.name(), file.name(), blockRule, err)
	}
	return &pair, nil
}

// certificatesIn returns all certificates of the file in PEM, or an error.
func certificatesIn(file source) ([]byte, error) {
	blocks := certificatePattern.FindAllString(file.text, -1)
	if len(blocks) == 0 {
		return nil, file.invalid("it must contain PEM certificates")
	}
	for i, block := range blocks {
		if !isCertificate(block) {
			return nil, file.invalid(fmt.Sprintf("certificate %d is unreadable: it must be a complete CERTIFICATE block %s", i+1, blockRule))
		}
	}
	return []byte(strings.Join(blocks, "\n")), nil
}

func isCertificate(text string) bool {
	block, _ := pem.Decode([]byte(text))
	if block == nil || len(block.Headers) > 0 {
		return false
	}
	_, err := x509.ParseCertificate(block.Bytes)
	return err == nil
}
