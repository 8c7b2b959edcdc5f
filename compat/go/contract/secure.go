package contract

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strings"
)

// SecureCase is one of the secure cases of compat/README.md. With OAUTHBEARER, Secret is the token itself.
type SecureCase struct {
	Name, Mechanism, User, Secret, Topic, Group string
	Servers                                     []string
	TLS                                         *tls.Config
}

// RunSecure runs the cases and ends the program if the first argument is "secure". Otherwise it returns.
func RunSecure(produceAndConsume func(SecureCase) error) {
	if os.Args[1] != "secure" {
		return
	}
	for _, text := range os.Args[2:] {
		test, err := secureCase(strings.Split(text, "\t"))
		if err == nil {
			err = produceAndConsume(test)
		}
		switch {
		case err == nil:
			fmt.Printf("%s\tok\t\n", test.Name)
		case errors.Is(err, errors.ErrUnsupported):
			fmt.Printf("%s\tn/a\t\n", test.Name)
		default:
			fmt.Printf("%s\tfail\t%s\n", test.Name, strings.Join(strings.Fields(err.Error()), " "))
		}
	}
	os.Exit(0)
}

func secureCase(fields []string) (SecureCase, error) {
	test := SecureCase{
		Name: fields[0], Servers: strings.Split(fields[1], ","), Mechanism: fields[2], User: fields[3], Secret: fields[4],
		Topic: fields[5], Group: fields[6], TLS: &tls.Config{RootCAs: x509.NewCertPool()},
	}
	authority, err := os.ReadFile(os.Getenv("COMPAT_AUTHORITY"))
	if err != nil {
		return test, err
	}
	test.TLS.RootCAs.AppendCertsFromPEM(authority)
	switch test.Mechanism {
	case "SSL":
		pair, err := tls.LoadX509KeyPair(test.User, test.Secret)
		test.TLS.Certificates = []tls.Certificate{pair}
		return test, err
	case "OAUTHBEARER":
		token, err := os.ReadFile(test.Secret)
		test.Secret = string(token)
		return test, err
	}
	return test, nil
}
