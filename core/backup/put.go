package backup

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/minio/minio-go/v7"

	"signalbox/internal/atomicfile"
)

// Put implements Place. The file is group-readable, so that other programs in that group can read it.
func (f folder) Put(_ context.Context, name string, content *io.SectionReader) error {
	path := filepath.Join(string(f), filepath.FromSlash(name))
	dir := filepath.Dir(path)
	if err := atomicfile.MkdirAll(dir, 0o750); err != nil {
		return err
	}

	files, _ := os.ReadDir(dir) // Create below reports any problem with the folder
	for _, file := range files {
		if strings.HasPrefix(file.Name(), "."+filepath.Base(path)+atomicfile.Unfinished) {
			_ = os.Remove(filepath.Join(dir, file.Name())) // left by a killed process
		}
	}

	out, err := atomicfile.Create(path, 0o640)
	if err != nil {
		return err
	}
	defer out.Close()
	if _, err := io.Copy(out, content); err != nil {
		return err
	}
	return out.Commit()
}

// Put implements Place with a single request, so that a killed process leaves no parts.
func (b *bucket) Put(ctx context.Context, name string, content *io.SectionReader) error {
	options := minio.PutObjectOptions{DisableMultipart: true, SendContentMd5: true} // Object Lock requires a checksum
	_, err := b.client.PutObject(ctx, b.bucket, b.key(name), content, content.Size(), options)
	return explainS3Error(err)
}
