// Tells what etcd makes of certificates and key files, for compare/certificates_test.py.
//
// It prints a port, then reads one case a line as JSON and answers each with a verdict. The judge is
// etcd's transport package. The other end shows any bytes and believes everybody. After a verdict on
// a handshake, the other end plays its part once more, for whoever connects to the port.
package main

import (
	"bufio"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"os"

	"github.com/golang-jwt/jwt/v5"
	"go.etcd.io/etcd/client/pkg/v3/transport"
)

type testCase struct {
	Role                         string // of the judge: serve, dial, or a method that signs tokens
	CA, Cert, Key, CRL, Host, CN string
	Shown                        [][]byte
	ShownKey                     []byte
	Version                      uint16
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// Sends a digest of the chain that the judge has shown.
func playOtherEnd(c testCase, raw net.Conn) {
	defer raw.Close()
	own := &tls.Certificate{Certificate: c.Shown, PrivateKey: must(x509.ParsePKCS8PrivateKey(c.ShownKey))}
	config := &tls.Config{
		MaxVersion: c.Version, InsecureSkipVerify: true, ClientAuth: tls.RequireAnyClientCert,
		SessionTicketsDisabled: true, CurvePreferences: []tls.CurveID{tls.X25519, tls.CurveP256, tls.CurveP384},
		GetCertificate:       func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return own, nil },
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return own, nil },
	}
	conn := tls.Server(raw, config)
	if c.Role == "serve" {
		conn = tls.Client(raw, config)
	}
	if conn.Handshake() == nil {
		digest := sha256.New()
		for _, cert := range conn.ConnectionState().PeerCertificates {
			digest.Write(cert.Raw)
		}
		fmt.Fprintf(conn, "%x", digest.Sum(nil)[:8])
	}
	raw.(*net.TCPConn).CloseWrite()
	io.Copy(io.Discard, raw)
}

func configure(c testCase) (*tls.Config, error) {
	info := transport.TLSInfo{TrustedCAFile: c.CA, CertFile: c.Cert, KeyFile: c.Key, CRLFile: c.CRL, ServerName: c.Host}
	if c.CN != "" {
		info.AllowedCNs = []string{c.CN}
	}
	if c.Role == "dial" {
		return info.ClientConfig()
	}
	config, err := info.ServerConfig()
	if err == nil {
		info.ConfigureCRLVerification(config)
	}
	return config, err
}

func judgeHandshake(c testCase, listener net.Listener) string {
	config, err := configure(c)
	if err != nil {
		return "unusable " + err.Error()
	}
	raw := must(net.Dial("tcp", listener.Addr().String()))
	defer raw.Close()
	go playOtherEnd(c, must(listener.Accept()))
	conn := tls.Server(raw, config)
	if c.Role == "dial" {
		conn = tls.Client(raw, config)
	}
	digest := make([]byte, 16)
	if _, err := io.ReadFull(conn, digest); err != nil {
		return "refused " + err.Error()
	}
	return "accepted " + string(digest)
}

func parses[T any](parse func([]byte) (T, error), path string) bool {
	_, err := parse(must(os.ReadFile(path)))
	return err == nil
}

// Cert is the file of the public key.
func judgeTokenKeys(c testCase) string {
	if c.Role == "RS256" && parses(jwt.ParseRSAPrivateKeyFromPEM, c.Key) && parses(jwt.ParseRSAPublicKeyFromPEM, c.Cert) ||
		c.Role == "ES256" && parses(jwt.ParseECPrivateKeyFromPEM, c.Key) && parses(jwt.ParseECPublicKeyFromPEM, c.Cert) ||
		c.Role == "EdDSA" && parses(jwt.ParseEdPrivateKeyFromPEM, c.Key) && parses(jwt.ParseEdPublicKeyFromPEM, c.Cert) {
		return "accepted keys"
	}
	return "unusable keys"
}

func main() {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	fmt.Println(listener.Addr().(*net.TCPAddr).Port)
	for input := json.NewDecoder(bufio.NewReader(os.Stdin)); input.More(); {
		var c testCase
		must(c, input.Decode(&c))
		if c.Role != "serve" && c.Role != "dial" {
			fmt.Println(judgeTokenKeys(c))
			continue
		}
		fmt.Println(judgeHandshake(c, listener))
		playOtherEnd(c, must(listener.Accept()))
	}
}
