package tlsdial

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/testenv/testcert"
)

func TestAWriteToAServerThatRefusedTheCertificateFailsWithItsReason(t *testing.T) {
	t.Parallel()
	ca := testcert.NewCA(t)
	own := ca.Issue("server", time.Now().Add(time.Hour))
	cert, err := tls.LoadX509KeyPair(own.Cert, own.Key)
	if err != nil {
		t.Fatal(err)
	}
	pem, err := os.ReadFile(ca.File)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{cert}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: roots})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	hungUp := make(chan struct{})
	go func() {
		defer close(hungUp)
		server, err := listener.Accept()
		if err != nil {
			return
		}
		_ = server.(*tls.Conn).Handshake() // fails: the client has no certificate
		server.Close()
	}()
	conn, err := Dial(t.Context(), &net.Dialer{}, &tls.Config{RootCAs: roots, ServerName: "127.0.0.1"}, "tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	<-hungUp
	for deadline := time.Now().Add(10 * time.Second); err == nil && time.Now().Before(deadline); {
		_, err = conn.Write([]byte("PING\r\n"))
	}
	if !isAlert(err) {
		t.Errorf("write: %v, want what the server said", err)
	}
	if err := Refusal(conn); !isAlert(err) {
		t.Errorf("the refusal is %v, want what the server said", err)
	}
}
