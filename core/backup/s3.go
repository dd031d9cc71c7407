package backup

import (
	"cmp"
	"context"
	"io"
	"net/url"
	"os"
	"path"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"signalbox/internal/errcode"
)

// partBytes is the size of the parts of an upload, which are buffered in memory. S3 accepts 10,000 parts, so this
// limits a backup to 320 GB.
const partBytes = 32 << 20

// bucket is a Place in an S3-compatible storage.
type bucket struct {
	client         *minio.Client
	bucket, prefix string
}

// openBucket configures a client for BUCKET/PREFIX from the usual AWS environment variables. It makes no request.
func openBucket(where string) (Place, error) {
	name, folder, _ := strings.Cut(where, "/")
	if name == "" || strings.ContainsAny(name, ":@") {
		return nil, errcode.Errorf(errcode.Invalid, "want s3://BUCKET/PREFIX; the keys belong into the environment "+
			"(AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY) or into a file (AWS_SHARED_CREDENTIALS_FILE)")
	}

	at, err := url.Parse(cmp.Or(os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"), "https://s3.amazonaws.com"))
	if err != nil || at.Host == "" {
		return nil, errcode.Errorf(errcode.Invalid, "AWS_ENDPOINT_URL is no address such as https://s3.example.com")
	}
	if strings.Trim(at.Path, "/") != "" {
		return nil, errcode.Errorf(errcode.Invalid,
			"AWS_ENDPOINT_URL has the path %s, which S3 has no place for: write only https://%s", at.Path, at.Host)
	}

	region := cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"))
	keys, err := findKeys(name, region)
	if err != nil {
		return nil, err
	}

	c, err := minio.New(at.Host, &minio.Options{Creds: keys, Secure: at.Scheme == "https", Region: region})
	if err != nil {
		return nil, err
	}
	return &bucket{client: c, bucket: name, prefix: strings.Trim(folder, "/")}, nil
}

func (b *bucket) String() string { return "s3://" + path.Join(b.bucket, b.prefix) }

func (b *bucket) key(name string) string { return path.Join(b.prefix, name) }

func (b *bucket) Create(ctx context.Context, name string, from io.Reader) error {
	b.sweep(ctx)
	options := minio.PutObjectOptions{PartSize: partBytes, ContentType: "application/zstd", SendContentMd5: true}
	const unknownSize = -1
	_, err := b.client.PutObject(ctx, b.bucket, b.key(name), from, unknownSize, options)
	return explainS3Error(err)
}

// sweep aborts the multipart uploads that killed processes have left. They do not appear in listings, but are billed.
func (b *bucket) sweep(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	const recursive = true
	for u := range b.client.ListIncompleteUploads(ctx, b.bucket, b.key(prefix), recursive) {
		if u.Err == nil && time.Since(u.Initiated) > abandonedAfter {
			_ = b.client.RemoveIncompleteUpload(ctx, b.bucket, u.Key) // if this fails, the next backup tries again
		}
	}
}

func (b *bucket) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	o, err := b.client.GetObject(ctx, b.bucket, b.key(name), minio.GetObjectOptions{})
	if err == nil {
		_, err = o.Stat() // GetObject is lazy, so this is the first request that can find the object missing
	}
	if err != nil {
		return nil, explainS3Error(err)
	}
	return object{o}, nil
}

// object wraps read errors in sourceError, so that they are not mistaken for a damaged backup.
type object struct{ *minio.Object }

func (o object) Read(p []byte) (int, error) {
	n, err := o.Object.Read(p)
	if err != nil && err != io.EOF {
		err = &sourceError{explainS3Error(err)}
	}
	return n, err
}

func (b *bucket) Remove(ctx context.Context, name string) error {
	return explainS3Error(b.client.RemoveObject(ctx, b.bucket, b.key(name), minio.RemoveObjectOptions{}))
}

func (b *bucket) list(ctx context.Context) (out []Entry, err error) {
	ctx, cancel := context.WithCancel(ctx) // ends the listing when this returns early
	defer cancel()

	dir := b.prefix
	if dir != "" {
		dir += "/"
	}

	for o := range b.client.ListObjects(ctx, b.bucket, minio.ListObjectsOptions{Prefix: dir + prefix}) {
		if o.Err != nil {
			return nil, explainS3Error(o.Err)
		}
		if e, ok := parseName(path.Base(o.Key)); ok {
			e.Bytes = o.Size
			out = append(out, e)
		}
	}
	return out, nil
}

// explainS3Error adds a remedy and an error code to the common S3 errors. It returns other errors unchanged.
func explainS3Error(err error) error {
	if err == nil {
		return nil
	}
	answer := minio.ToErrorResponse(err).Code
	remedy := map[string]string{
		"NoSuchBucket":          "make the bucket first",
		"NoSuchKey":             "signalbox backup list shows what is there",
		"AccessDenied":          "these keys may not do that: they need to list, read, write and delete there",
		"InvalidAccessKeyId":    "the storage does not know AWS_ACCESS_KEY_ID",
		"SignatureDoesNotMatch": "AWS_SECRET_ACCESS_KEY is not the one of AWS_ACCESS_KEY_ID",
	}[answer]
	if remedy == "" {
		return err
	}

	code := errcode.Invalid
	if strings.HasPrefix(answer, "NoSuch") {
		code = errcode.NotFound
	}
	return errcode.Errorf(code, "%w (%s)", err, remedy)
}
