package holdfast

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"fmt"
	"log/slog"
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

// parseCAs skips the certificates that Go does not support. The bundles of several Linux
// releases have one with a negative serial number.
func parseCAs(file source, log *slog.Logger) (*x509.CertPool, error) {
	blocks, err := certificatesIn(file)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	var unsupported []string
	for i, block := range blocks {
		if certificate, err := x509.ParseCertificate(block.Bytes); err == nil {
			pool.AddCert(certificate)
		} else {
			unsupported = append(unsupported, describeUnsupported(i, err))
		}
	}
	reasons := strings.Join(unsupported, "; ")
	if len(unsupported) == len(blocks) {
		return nil, file.invalid(reasons)
	}
	if len(unsupported) > 0 {
		log.Warn("holdfast: some certificates of a CA file are ignored", "file", file.name(), "error", reasons)
	}
	return pool, nil
}

func describeUnsupported(index int, err error) string {
	return fmt.Sprintf("Go does not support certificate %d: %v", index+1, err)
}

// parseClientCertificate takes the chain from the first file, and the key from the last.
func parseClientCertificate(files []source) (*tls.Certificate, error) {
	file, keyFile := files[0], files[len(files)-1]
	blocks, err := certificatesIn(file)
	if err != nil {
		return nil, err
	}
	// Only the gateway parses the intermediate CAs.
	if _, err := x509.ParseCertificate(blocks[0].Bytes); err != nil {
		return nil, file.invalid(describeUnsupported(0, err))
	}
	var chain []byte
	for _, block := range blocks {
		chain = append(chain, pem.EncodeToMemory(block)...)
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

// certificatesIn returns all certificates of the file, or an error if one is damaged.
func certificatesIn(file source) (blocks []*pem.Block, err error) {
	for i, text := range certificatePattern.FindAllString(file.text, -1) {
		block, _ := pem.Decode([]byte(text))
		if block == nil || len(block.Headers) > 0 || !isCertificate(block.Bytes) {
			return nil, file.invalid(fmt.Sprintf("certificate %d is unreadable: it must be a complete CERTIFICATE block %s", i+1, blockRule))
		}
		blocks = append(blocks, block)
	}
	if len(blocks) == 0 {
		return nil, file.invalid("it must contain PEM certificates")
	}
	return blocks, nil
}

// isCertificate checks only the outer structure, because Go's parser also rejects intact certificates.
func isCertificate(der []byte) bool {
	var certificate struct {
		Content   asn1.RawValue
		Algorithm pkix.AlgorithmIdentifier
		Signature asn1.BitString
	}
	rest, err := asn1.Unmarshal(der, &certificate)
	return err == nil && len(rest) == 0
}

// isPrivateKey recognizes PKCS #8, PKCS #1 and SEC 1, which all begin with a version of 0 or 1.
func isPrivateKey(der []byte) bool {
	var key struct{ Version int }
	rest, err := asn1.Unmarshal(der, &key)
	return err == nil && len(rest) == 0 && key.Version <= 1
}

// rejectDER returns an error if a file has a certificate or a private key in DER instead of PEM.
func rejectDER(data []byte) error {
	const advice = "it is in the binary format DER: convert it to PEM with `openssl %s -inform der -in FILE -out FILE.pem`"
	switch {
	case isCertificate(data):
		return fmt.Errorf(advice, "x509")
	case isPrivateKey(data):
		return fmt.Errorf(advice, "pkey")
	}
	return nil
}
