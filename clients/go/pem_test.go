package holdfast

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"path/filepath"
	"strings"
	"testing"
)

var caKey = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))

// newCA returns a self-signed certificate in DER, with the serial number 0x7f.
func newCA(t *testing.T) []byte {
	t.Helper()
	template := &x509.Certificate{SerialNumber: big.NewInt(0x7f)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, caKey.Public(), caKey)
	wantErr(t, err, nil)
	return der
}

// newUnsupportedCA returns a certificate with a negative serial number, as some public roots have.
func newUnsupportedCA(t *testing.T) []byte {
	t.Helper()
	return bytes.Replace(newCA(t), []byte{2, 1, 0x7f}, []byte{2, 1, 0xff}, 1)
}

func encodeCertificate(der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func TestACABundleMayHaveCertificatesThatGoDoesNotSupport(t *testing.T) {
	simulate(t, func(t *testing.T, f *fakeCluster) {
		bundle := encodeCertificate(newUnsupportedCA(t)) + f.newCertificate("a")
		c := f.client(Config{Endpoints: []string{"https://a"}, CAFile: writeFile(t, filepath.Join(t.TempDir(), "ca.pem"), bundle)})
		wantErr(t, c.WithLock(t.Context(), "lock", succeed, MaxWait(0)), nil)
		wantEqual(t, "warnings", strings.Count(string(f.state().log), "negative serial number"), 1)
	})
}

func TestPEMFiles(t *testing.T) {
	keyDER, err := x509.MarshalPKCS8PrivateKey(caKey)
	wantErr(t, err, nil)
	key := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
	der := newCA(t)
	valid, unsupported := encodeCertificate(der), encodeCertificate(newUnsupportedCA(t))
	const conversion = "it is in the binary format DER: convert it to PEM with `openssl x509 -inform der -in FILE -out FILE.pem`"
	for name, test := range map[string]struct {
		ca, certificate, key, want string
	}{
		"empty lines":              {ca: strings.ReplaceAll(valid, "\n", "\n\n"), certificate: strings.ReplaceAll(valid+key, "\n", "\r\n\r\n")},
		"unsupported intermediate": {certificate: valid + unsupported, key: key},
		"unsupported leaf":         {certificate: unsupported, key: key, want: "Go does not support certificate 1: x509: negative serial number"},
		"no supported CA":          {ca: unsupported, want: "Go does not support certificate 1: x509: negative serial number"},
		"truncated CA":             {ca: valid + encodeCertificate(der[:len(der)-1]), want: "certificate 2 is unreadable"},
		"key as a CA":              {ca: valid + encodeCertificate(keyDER), want: "certificate 2 is unreadable"},
		"CA in DER":                {ca: string(der), want: conversion},
		"certificate in DER":       {certificate: string(der), key: key, want: conversion},
		"key in DER":               {certificate: valid, key: string(keyDER), want: "`openssl pkey -inform der -in FILE -out FILE.pem`"},
		"UTF-16":                   {ca: "0\x00", want: "save it as UTF-8"},
	} {
		t.Run(name, func(t *testing.T) {
			file := func(content string) string {
				if content == "" {
					return ""
				}
				return writeFile(t, filepath.Join(t.TempDir(), "file"), content)
			}
			c, err := New(Config{Endpoints: []string{"https://a"}, CAFile: file(test.ca), ClientCertFile: file(test.certificate), ClientKeyFile: file(test.key)})
			if test.want != "" {
				wantText(t, fmt.Sprint(err), test.want)
				return
			}
			wantErr(t, err, nil)
			wantErr(t, c.Close(), nil)
		})
	}
}
