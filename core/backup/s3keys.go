package backup

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"signalbox/internal/errcode"
)

// keysTimeout bounds a request for temporary credentials.
const keysTimeout = 30 * time.Second

// findKeys returns static keys, or else the credentials of a web identity or an EKS Pod Identity if the environment has
// one. It never asks an instance metadata service, which would give a pod the rights of its host.
func findKeys(bucket, region string) (*credentials.Credentials, error) {
	keys := credentials.NewChainCredentials(
		[]credentials.Provider{&credentials.EnvAWS{}, &credentials.FileAWSCredentials{}})
	if v, err := keys.GetWithContext(nil); err == nil && v.AccessKeyID != "" {
		return keys, nil
	}

	role := os.Getenv("AWS_ROLE_ARN")
	tokenFile := os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE")
	if role != "" && tokenFile != "" {
		return newWebIdentity(role, tokenFile, region), nil
	}

	endpoint := os.Getenv(podEndpointVariable)
	tokenFile = os.Getenv(podTokenVariable)
	if endpoint != "" && tokenFile != "" {
		return newPodIdentity(endpoint, tokenFile)
	}

	return nil, errcode.Errorf(errcode.Invalid, "there are no keys for s3://%s: set AWS_ACCESS_KEY_ID and "+
		"AWS_SECRET_ACCESS_KEY, or AWS_SHARED_CREDENTIALS_FILE to a file that has them, "+
		"or AWS_ROLE_ARN and AWS_WEB_IDENTITY_TOKEN_FILE, or use EKS Pod Identity", bucket)
}

// readToken is called for each request, because the kubelet rotates the file.
func readToken(path string) (string, error) {
	token, err := os.ReadFile(path)
	return strings.TrimSpace(string(token)), err
}

func newWebIdentity(role, tokenFile, region string) *credentials.Credentials {
	return credentials.New(webIdentity{&credentials.STSWebIdentity{
		Client: &http.Client{Timeout: keysTimeout}, STSEndpoint: stsEndpoint(region), RoleARN: role,
		GetWebIDTokenExpiry: func() (*credentials.WebIdentityToken, error) {
			token, err := readToken(tokenFile)
			return &credentials.WebIdentityToken{Token: token}, err
		},
	}})
}

func stsEndpoint(region string) string {
	host := "sts.amazonaws.com"
	if region != "" {
		host = "sts." + region + ".amazonaws.com"
	}
	if strings.HasPrefix(region, "cn-") {
		host += ".cn"
	}
	return cmp.Or(os.Getenv("AWS_ENDPOINT_URL_STS"), os.Getenv("AWS_ENDPOINT_URL"), "https://"+host)
}

// webIdentity names the role in errors, which would otherwise look like those of the bucket.
type webIdentity struct{ *credentials.STSWebIdentity }

func (w webIdentity) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	v, err := w.STSWebIdentity.RetrieveWithCredContext(cc)
	if err != nil {
		err = fmt.Errorf("cannot assume the role %s at %s with AWS_WEB_IDENTITY_TOKEN_FILE: %w",
			w.RoleARN, w.STSEndpoint, err)
	}
	return v, err
}
