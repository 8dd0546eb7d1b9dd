package holdfast

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
)

const certificateLabel = `(?:TRUSTED |X509 )?CERTIFICATE`

// These patterns find blocks in files as people save and join them. [pem.Decode] would
// silently skip a block that is indented, damaged, or not at the start of a line.
var (
	certificatePattern  = regexp.MustCompile(`(-----BEGIN ` + certificateLabel + `-----)([^-]*)(-----END ` + certificateLabel + `-----)?|END ` + certificateLabel + `(?:[^ ]|$)`)
	privateKeyPattern   = regexp.MustCompile(`-----BEGIN (?:RSA |EC )?PRIVATE KEY-----([^-]*)-----END (?:RSA |EC )?PRIVATE KEY-----`)
	encryptedKeyPattern = regexp.MustCompile(`BEGIN ENCRYPTED PRIVATE KEY|Proc-Type: *4,ENCRYPTED`)
)

type certificateBlock struct {
	certificate *x509.Certificate // nil if the block is unreadable
	trust       trustSettings
	isCutOff    bool
}

// trustSettings follow the certificate in OpenSSL's TRUSTED CERTIFICATE. System
// bundles use them to list CAs that must not be trusted.
type trustSettings struct {
	Trusted  []asn1.ObjectIdentifier `asn1:"optional"`
	Rejected []asn1.ObjectIdentifier `asn1:"optional,tag:0"`
}

func (s trustSettings) allowsServers() bool {
	const serverAuth, anyUsage = "1.3.6.1.5.5.7.3.1", "2.5.29.37.0"
	coversServers := func(usage asn1.ObjectIdentifier) bool {
		return usage.String() == serverAuth || usage.String() == anyUsage
	}
	if slices.ContainsFunc(s.Rejected, coversServers) {
		return false
	}
	return s.Trusted == nil || slices.ContainsFunc(s.Trusted, coversServers)
}

// parseCAs needs one readable certificate. It only warns of unreadable ones beside
// it, because the client may not need them.
func parseCAs(file source, isReload bool, log *slog.Logger) (*x509.CertPool, error) {
	blocks, err := certificatesIn(file)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(blocks, func(block certificateBlock) bool { return block.certificate != nil }) {
		return nil, file.invalid("it has no readable certificate")
	}
	if isReload && blocks[len(blocks)-1].isCutOff {
		return nil, file.invalid("it ends in the middle of a certificate")
	}
	pool := x509.NewCertPool()
	for i, block := range blocks {
		if block.certificate == nil {
			log.Warn("holdfast: a CA is skipped", "file", file.path, "error", unreadableCertificate(file, i))
		} else if block.trust.allowsServers() {
			pool.AddCert(block.certificate)
		}
	}
	return pool, nil
}

// parseClientCertificate takes the chain from the first file, and the key from the last.
func parseClientCertificate(files []source, _ bool) (*tls.Certificate, error) {
	file, keyFile := files[0], files[len(files)-1]
	blocks, err := certificatesIn(file)
	if err != nil {
		return nil, err
	}
	var chain []byte
	for i, block := range blocks {
		if block.certificate == nil {
			return nil, unreadableCertificate(file, i)
		}
		chain = append(chain, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: block.certificate.Raw})...)
	}
	key, err := privateKeyIn(keyFile)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return nil, fmt.Errorf("cannot use the key in %s with the first certificate in %s: %w", keyFile.option, file.option, err)
	}
	return &pair, nil
}

// certificatesIn fails if the text has no marker of a certificate.
func certificatesIn(file source) (blocks []certificateBlock, err error) {
	for _, match := range certificatePattern.FindAllStringSubmatch(file.text, -1) {
		begin, body, end := match[1], match[2], match[3]
		if end == "" {
			blocks = append(blocks, certificateBlock{isCutOff: begin != ""})
		} else {
			blocks = append(blocks, readCertificate(body))
		}
	}
	if len(blocks) == 0 {
		return nil, file.invalid("it must contain PEM certificates")
	}
	return blocks, nil
}

func readCertificate(body string) (block certificateBlock) {
	var der asn1.RawValue
	rest, err := asn1.Unmarshal(decodeBlock(body), &der)
	if err == nil && len(rest) > 0 {
		_, err = asn1.Unmarshal(rest, &block.trust)
	}
	if err == nil {
		block.certificate, _ = x509.ParseCertificate(der.FullBytes) // It is nil after an error.
	}
	return block
}

func privateKeyIn(file source) ([]byte, error) {
	if encryptedKeyPattern.MatchString(file.text) {
		return nil, file.invalid("its private key is encrypted: decrypt it with `openssl pkey`")
	}
	match := privateKeyPattern.FindStringSubmatch(file.text)
	if match == nil {
		return nil, file.invalid("it must contain a private key in PEM")
	}
	// The tls package tries each format, whatever the label says.
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: decodeBlock(match[1])}), nil
}

// decodeBlock returns nil unless the body is base64.
func decodeBlock(body string) []byte {
	data, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(body), ""))
	if err != nil {
		return nil
	}
	return data
}

func unreadableCertificate(file source, index int) error {
	return file.invalid(fmt.Sprintf("certificate %d is unreadable", index+1))
}
