package storage

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/address"
)

const (
	rereadKeys  = time.Minute // interval between reads of a credentials file
	defaultArea = "us-east-1" // region for storage other than Amazon S3, if none is set
)

// newClient finds the credentials and creates a client. It asks the metadata
// service of the cloud instance only if the address says credentials=role.
func newClient(ctx context.Context, at address.Address) (*s3.Client, error) {
	metadata := imds.ClientDisabled
	if at.Credentials == address.Role {
		metadata = imds.ClientDefaultEnableState
	}
	options := []func(*config.LoadOptions) error{
		config.WithEC2IMDSClientEnableState(metadata),
		config.WithHTTPClient(awshttp.NewBuildableClient().WithReadTimeout(0).WithTransportOptions(func(t *http.Transport) {
			t.DialContext = withProgressDeadline(t.DialContext)
			t.DisableCompression = true // see omitAcceptEncoding
		})),
		// Disable the retry budget: it would run out during an outage, and its error
		// would hide the reason.
		config.WithRetryer(func() aws.Retryer {
			return retry.NewStandard(func(o *retry.StandardOptions) { o.RateLimiter, o.MaxBackoff = ratelimit.None, time.Second })
		}),
	}
	if at.Region != "" {
		options = append(options, config.WithRegion(at.Region))
	}
	file := at.Credentials != "" && at.Credentials != address.Role
	if file {
		options = append(options, config.WithCredentialsProvider(aws.NewCredentialsCache(keysIn(at.Credentials))))
	}
	cfg, err := config.LoadDefaultConfig(ctx, options...)
	if err != nil {
		return nil, err
	}
	client := s3.NewFromConfig(cfg, func(o *s3.Options) {
		if at.Endpoint != "" {
			o.BaseEndpoint = &at.Endpoint
		}
		other := o.BaseEndpoint != nil // a custom endpoint; the environment may also set one
		o.UsePathStyle = at.Style == "path" || at.Style == "" && other
		if o.Region == "" && other {
			o.Region = defaultArea
		}
		// Many implementations other than Amazon S3 do not support the newer
		// checksums. So files are sent with an MD5 checksum.
		o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
		o.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenRequired
		o.APIOptions = append(o.APIOptions, omitAcceptEncoding)
	})
	if client.Options().Region == "" {
		return nil, errors.New("the bucket's region is unknown: add region=NAME to the checkpoint address")
	}
	if _, err := cfg.Credentials.Retrieve(ctx); err != nil && file {
		return nil, err
	} else if err != nil {
		return nil, fmt.Errorf("no credentials found: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the environment, or add credentials=FILE or credentials=role to the checkpoint address: %w", err)
	}
	return client, nil
}

// omitAcceptEncoding keeps the SDK from setting and signing that header. Some front ends change it,
// such as that of Google Cloud Storage, and the signature would then be wrong.
func omitAcceptEncoding(stack *middleware.Stack) error {
	_, _ = stack.Finalize.Remove("DisableAcceptEncodingGzip") // fails only if the request has no such step
	return nil
}

// keysIn reads credentials from a file in the format of ~/.aws/credentials. It
// rereads the file regularly, so new credentials need no restart.
func keysIn(file string) aws.CredentialsProvider {
	return aws.CredentialsProviderFunc(func(ctx context.Context) (aws.Credentials, error) {
		f, err := os.Open(file)
		if err != nil {
			return aws.Credentials{}, err
		}
		_ = f.Close() // LoadSharedConfigProfile ignores files that it cannot open
		p, err := config.LoadSharedConfigProfile(ctx, "default", func(o *config.LoadSharedConfigOptions) {
			o.CredentialsFiles, o.ConfigFiles = []string{file}, []string{}
		})
		if err != nil || !p.Credentials.HasKeys() {
			return aws.Credentials{}, fmt.Errorf("%s: want the lines [default], aws_access_key_id = …, aws_secret_access_key = …", file)
		}
		p.Credentials.CanExpire, p.Credentials.Expires = true, time.Now().Add(rereadKeys)
		return p.Credentials, nil
	})
}

// remedies says how to fix an error, by its S3 error code.
var remedies = map[string]string{
	"NoSuchBucket":                 "the bucket does not exist: create it, or correct its name",
	"InvalidAccessKeyId":           "the storage does not know this access key: correct the credentials",
	"SignatureDoesNotMatch":        "the secret key is wrong: correct the credentials",
	"InvalidToken":                 "the credentials are not valid: renew them",
	"ExpiredToken":                 "the credentials have expired: renew them",
	"AccessDenied":                 "access denied: allow the credentials to list the bucket and to read, write and delete its objects",
	"RequestTimeTooSkewed":         "this host's clock and the storage's differ too much: set the clock",
	"PermanentRedirect":            "the bucket is in another region: add the correct region=NAME to the checkpoint address",
	"AuthorizationHeaderMalformed": "the bucket is in another region: add the correct region=NAME to the checkpoint address",
	"QuotaExceeded":                "the storage is full: free some space or raise the quota",
	"InternalError":                "the storage had an internal error: see its log",
}

// byStatus maps HTTP status codes to error codes, for answers without a known
// error code.
var byStatus = map[int]string{
	http.StatusForbidden:           "AccessDenied",
	http.StatusInternalServerError: "InternalError",
	http.StatusInsufficientStorage: "QuotaExceeded",
}

// unreachable marks an error of the storage that says nothing about the file.
type unreachable struct{ error }

func (u unreachable) Unwrap() error { return u.error }

// Unreachable reports whether the storage has failed. The file may then be
// intact.
func Unreachable(err error) bool {
	_, ok := errors.AsType[unreachable](err)
	return ok
}

// host returns the storage's name for error messages.
func (b *bucket) host() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.made == nil || b.made.Options().BaseEndpoint == nil {
		return "Amazon S3"
	}
	return *b.made.Options().BaseEndpoint
}

// explain adds the operation, the file and a remedy to the error of a request.
func (b *bucket) explain(what, name string, err error) error {
	if err == nil {
		return nil
	}
	var code string
	if refused, ok := errors.AsType[smithy.APIError](err); ok {
		code = refused.ErrorCode()
	}
	if code == "NoSuchKey" {
		return fmt.Errorf("%s %s: %w", what, b.Path(name), fs.ErrNotExist)
	}
	remedy := remedies[code]
	if answer, ok := errors.AsType[*awshttp.ResponseError](err); ok && remedy == "" {
		remedy = remedies[byStatus[answer.HTTPStatusCode()]]
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		remedy = "the storage's certificate is not trusted: set AWS_CA_BUNDLE to the file with its CA certificate"
	} else if _, ok := errors.AsType[*smithyhttp.RequestSendError](err); ok {
		remedy = fmt.Sprintf("%s does not answer: check that it is running and that this host can reach it", b.host())
	}
	err = fmt.Errorf("%s %s: %w", what, b.Path(name), err)
	if remedy != "" {
		err = fmt.Errorf("%s: %w", remedy, err)
	}
	return unreachable{err}
}
