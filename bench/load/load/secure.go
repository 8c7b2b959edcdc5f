package main

import (
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const user, password, iterations = "bench", "bench-password", 4096

// tlsConfig does not verify the certificate, which the bench has just made. It offers one key exchange, so that both
// brokers do the same work, and it resumes no session.
var tlsConfig = &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}}

func dialListener(s settings) (net.Conn, error) {
	if s.tls {
		return tls.Dial("tcp", s.bootstrap, tlsConfig)
	}
	return net.Dial("tcp", s.bootstrap)
}

// addUser gives the bench's user a SCRAM-SHA-256 credential.
func addUser(s settings) (result, error) {
	c, err := client(s)
	if err != nil {
		return result{}, err
	}
	defer c.Close()
	credential := kadm.UpsertSCRAM{User: user, Mechanism: kadm.ScramSha256, Iterations: iterations, Password: password}
	answers, err := kadm.NewClient(c).AlterUserSCRAMs(context.Background(), nil, []kadm.UpsertSCRAM{credential})
	if err != nil {
		return result{}, err
	}
	// The broker learns of the credential a moment after the controller has answered.
	time.Sleep(time.Second)
	return result{}, answers.Error()
}

// logins opens connections for s.seconds, s.connections at a time. Each one logs in with SCRAM and is closed.
func logins(s settings) (result, error) {
	start := time.Now()
	counts, failures := make([]int64, s.connections), make([]error, s.connections)
	var all sync.WaitGroup
	for i := range s.connections {
		all.Go(func() {
			keys := map[string][]byte{}
			for ; since(start) < s.seconds && failures[i] == nil; counts[i]++ {
				failures[i] = loginOnce(s, keys)
			}
		})
	}
	all.Wait()
	r := result{Seconds: since(start)}
	for i, count := range counts {
		if failures[i] != nil {
			return r, failures[i]
		}
		r.Count += count
	}
	return r, nil
}

// loginOnce connects and logs in as a client does. keys caches the salted password of each salt.
func loginOnce(s settings, keys map[string][]byte) error {
	connection, err := dialListener(s)
	if err != nil {
		return err
	}
	defer connection.Close()
	var buffer []byte
	handshake := &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "SCRAM-SHA-256"}
	for _, request := range []kmsg.Request{kmsg.NewPtrApiVersionsRequest(), handshake} {
		if _, err := exchange(connection, frame(request), &buffer); err != nil {
			return err
		}
	}
	first := "n=" + user + ",r=" + rand.Text()
	challenge, err := authenticate(connection, "n,,"+first, &buffer)
	if err != nil {
		return err
	}
	fields := strings.Split(challenge, ",")
	if keys[fields[1]] == nil {
		salt, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(fields[1], "s="))
		if keys[fields[1]], err = pbkdf2.Key(sha256.New, password, salt, iterations, sha256.Size); err != nil {
			return err
		}
	}
	last := "c=biws," + fields[0]
	key := sign(keys[fields[1]], "Client Key")
	stored := sha256.Sum256(key)
	subtle.XORBytes(key, key, sign(stored[:], first+","+challenge+","+last))
	_, err = authenticate(connection, last+",p="+base64.StdEncoding.EncodeToString(key), &buffer)
	return err
}

func sign(key []byte, text string) []byte {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(text))
	return mac.Sum(nil)
}

func authenticate(connection net.Conn, message string, buffer *[]byte) (string, error) {
	request := &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: []byte(message)}
	answer, err := exchange(connection, frame(request), buffer)
	if err != nil {
		return "", err
	}
	response := kmsg.SASLAuthenticateResponse{Version: 1}
	if err := response.ReadFrom(answer[4:]); err != nil {
		return "", err
	}
	return string(response.SASLAuthBytes), kerr.ErrorForCode(response.ErrorCode)
}

// idle opens s.count connections, and produces one record on each. Its result is the resident memory of the process
// s.process while they are open.
func idle(s settings) (result, error) {
	var buffer []byte
	for range s.count {
		connection, err := dialListener(s)
		if err != nil {
			return result{}, err
		}
		defer connection.Close()
		answer, err := exchange(connection, produceFrame(s, 0), &buffer)
		if err == nil {
			err = produced(answer)
		}
		if err != nil {
			return result{}, err
		}
	}
	pages, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", s.process))
	if err != nil {
		return result{}, err
	}
	var size, resident int64
	_, err = fmt.Sscan(string(pages), &size, &resident)
	return result{Count: int64(s.count), Bytes: resident * int64(os.Getpagesize())}, err
}

// slowConn sends at most 64 bytes a second.
type slowConn struct{ net.Conn }

func (c slowConn) Write(bytes []byte) (int, error) {
	for at := 0; at < len(bytes); at += 64 {
		time.Sleep(time.Second)
		if _, err := c.Conn.Write(bytes[at:min(at+64, len(bytes))]); err != nil {
			return at, err
		}
	}
	return len(bytes), nil
}

// slowHandshakes keeps s.connections slow TLS handshakes under way for s.seconds. Count is the number that completed.
func slowHandshakes(s settings) (result, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(s.seconds*float64(time.Second)))
	defer cancel()
	counts := make([]int64, s.connections)
	var all sync.WaitGroup
	for i := range s.connections {
		time.Sleep(time.Second / time.Duration(s.connections))
		all.Go(func() {
			for ctx.Err() == nil {
				connection, err := net.Dial("tcp", s.bootstrap)
				if err != nil {
					return
				}
				if tls.Client(slowConn{connection}, tlsConfig).HandshakeContext(ctx) == nil {
					counts[i]++
				}
				connection.Close()
			}
		})
	}
	all.Wait()
	var r result
	for _, count := range counts {
		r.Count += count
	}
	return r, nil
}
