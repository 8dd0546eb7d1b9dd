package holdfast

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"
)

const (
	clientCertOption = "ClientCertFile (HOLDFAST_CLIENT_CERT_FILE)"
	clientKeyOption  = "ClientKeyFile (HOLDFAST_CLIENT_KEY_FILE)"
	caOption         = "CAFile (HOLDFAST_CA_FILE)"
)

// tlsFilePatience is how long a handshake waits for the CA file or the client certificate.
const tlsFilePatience = time.Second

// loadTLS returns a function that returns the configuration for a new connection.
func loadTLS(config Config, endpoints []string) (func() *tls.Config, error) {
	base := cmp.Or(config.TLS.Clone(), new(tls.Config))
	base.NextProtos = nil // A configuration that is shared with net/http may offer HTTP/2.
	rootCAs, caErr := followCAs(config)
	certificate, certificateErr := followClientCertificate(config, endpoints)
	if certificate != nil {
		// Unlike Certificates, this also presents a certificate whose CA the server has not listed.
		base.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return certificate(context.Background(), tlsFilePatience), nil
		}
		base.ClientSessionCache = nil // A resumed session would keep a replaced certificate.
	}
	return func() *tls.Config {
		current := base.Clone()
		if rootCAs != nil {
			current.RootCAs = rootCAs(context.Background(), tlsFilePatience)
		}
		return current
	}, cmp.Or(caErr, certificateErr)
}

// followCAs returns nil if there is no file.
func followCAs(config Config) (reloader[*x509.CertPool], error) {
	if config.CAFile == "" {
		return nil, nil
	}
	if config.TLS != nil && config.TLS.RootCAs != nil {
		return nil, errors.New("set either CAFile or TLS.RootCAs, not both")
	}
	parse := func(files []source) (*x509.CertPool, error) { return parseCAs(files[0], config.Logger) }
	return followFiles(parse, config.Logger, source{option: caOption, path: config.CAFile, isPEM: true})
}

// followClientCertificate returns nil if there is no file.
func followClientCertificate(config Config, endpoints []string) (reloader[*tls.Certificate], error) {
	hasOption := config.ClientCertFile != "" || config.ClientKeyFile != ""
	if hasCertificate(config.TLS) {
		if hasOption {
			return nil, errors.New("set either ClientCertFile or a certificate in TLS, not both")
		}
		return nil, nil
	}
	if !hasOption {
		config.ClientCertFile, config.ClientKeyFile = certificateVariables(config.Logger)
	}
	if config.ClientCertFile == "" && config.ClientKeyFile == "" {
		return nil, nil
	}
	if err := checkCertificateHasEffect(config, endpoints); err != nil {
		if hasOption {
			return nil, err
		}
		config.Logger.Warn("holdfast: an environment variable is ignored", "error", err)
		return nil, nil
	}
	sources := []source{{option: clientCertOption, path: config.ClientCertFile, isPEM: true}}
	if config.ClientKeyFile != "" {
		sources = append(sources, source{option: clientKeyOption, path: config.ClientKeyFile, isPathSecret: true, isPEM: true})
	}
	return followFiles(parseClientCertificate, config.Logger, sources...)
}

// certificateVariables requires an opt-in, because they may be meant for another program.
func certificateVariables(log *slog.Logger) (certFile, keyFile string) {
	certFile, keyFile = env("HOLDFAST_CLIENT_CERT_FILE"), env("HOLDFAST_CLIENT_KEY_FILE")
	switch strings.ToLower(env("HOLDFAST_PRESENT_CLIENT_CERT")) {
	case "true", "yes", "1":
		return certFile, keyFile
	case "false", "no", "0":
		return "", ""
	}
	if certFile != "" || keyFile != "" {
		log.Warn("holdfast: HOLDFAST_CLIENT_CERT_FILE and HOLDFAST_CLIENT_KEY_FILE are ignored: " +
			"set HOLDFAST_PRESENT_CLIENT_CERT to true to use them, or to false to silence this warning")
	}
	return "", ""
}

func checkCertificateHasEffect(config Config, endpoints []string) error {
	if config.ClientCertFile == "" {
		return fmt.Errorf("%s has no effect, because %s is not set", clientKeyOption, clientCertOption)
	}
	if !slices.ContainsFunc(endpoints, func(endpoint string) bool { return !isCleartext(endpoint) }) {
		return fmt.Errorf("%s has no effect, because no endpoint starts with https://", clientCertOption)
	}
	return nil
}

func hasCertificate(config *tls.Config) bool {
	return config != nil && (len(config.Certificates) > 0 || config.GetClientCertificate != nil)
}
