package backup

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"

	"github.com/aws/aws-sdk-go-v2/credentials/endpointcreds"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"signalbox/internal/errcode"
)

// EKS sets these variables in a pod whose service account has a Pod Identity association.
const (
	podEndpointVariable = "AWS_CONTAINER_CREDENTIALS_FULL_URI"
	podTokenVariable    = "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"
)

// podIdentity gets temporary keys from the EKS Pod Identity Agent. It has no default address, uses no proxy and follows
// no redirect. The IAM provider of minio-go is not used, because it falls back to instance metadata.
type podIdentity struct {
	credentials.Expiry
	agent *endpointcreds.Provider
}

func newPodIdentity(endpoint, tokenFile string) (*credentials.Credentials, error) {
	if !mayReceivePodToken(endpoint) {
		return nil, errcode.Errorf(errcode.Invalid,
			"%s must be an https address, or that of the EKS Pod Identity Agent or of loopback", podEndpointVariable)
	}

	agent := endpointcreds.New(endpoint, func(o *endpointcreds.Options) {
		o.HTTPClient = &http.Client{Transport: &http.Transport{DisableKeepAlives: true},
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
		o.AuthorizationTokenProvider = endpointcreds.TokenProviderFunc(func() (string, error) {
			return readToken(tokenFile)
		})
	})
	return credentials.New(&podIdentity{agent: agent}), nil
}

// mayReceivePodToken reports whether the token would be encrypted or stay on the host.
func mayReceivePodToken(endpoint string) bool {
	u, err := url.Parse(endpoint)
	if err != nil {
		return false
	}

	ip, _ := netip.ParseAddr(u.Hostname()) // a name gives the zero address
	onHost := ip.IsLoopback() || slices.Contains([]string{"localhost", "169.254.170.23", "fd00:ec2::23"}, u.Hostname())
	return u.Scheme == "https" || (u.Scheme == "http" && onHost)
}

func (p *podIdentity) Retrieve() (credentials.Value, error) { return p.RetrieveWithCredContext(nil) }

func (p *podIdentity) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	ctx, cancel := context.WithTimeout(context.Background(), keysTimeout)
	defer cancel()
	keys, err := p.agent.Retrieve(ctx)
	if err != nil {
		return credentials.Value{}, fmt.Errorf("cannot get keys from EKS Pod Identity (%s): %w", podEndpointVariable, err)
	}
	if !keys.HasKeys() {
		return credentials.Value{}, fmt.Errorf("the response of EKS Pod Identity (%s) has no keys", podEndpointVariable)
	}

	p.SetExpiration(keys.Expires, credentials.DefaultExpiryWindow)
	return credentials.Value{AccessKeyID: keys.AccessKeyID, SecretAccessKey: keys.SecretAccessKey,
		SessionToken: keys.SessionToken, Expiration: keys.Expires, SignerType: credentials.SignatureV4}, nil
}
