package importer

import (
	"context"
	"fmt"
	"io/fs"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"

	"signalbox/core/catalog"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
)

// readFolder reads a Parquet data set. Like Spark, it skips names that begin with a dot or an underscore.
func (m *Import) readFolder(ctx context.Context, root string) error {
	root += string(filepath.Separator) // follows a symbolic link
	return filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == root {
			return err
		}

		hidden := strings.ContainsAny(d.Name()[:1], "._") && !strings.Contains(d.Name(), "=")
		switch {
		case hidden && d.IsDir():
			return filepath.SkipDir
		case hidden, d.IsDir():
			return nil
		case filepath.Ext(path) != ".parquet":
			m.opt.Note(path + ": skipped: only .parquet files are read from a folder")
			return nil
		}
		return m.Read(ctx, path)
	})
}

// addPartitions supplies readers for the columns that a file lacks, with values from folder names such as device=b7.
func addPartitions(path string, s *column.Schema, fields []valueReader) error {
	for folder := range strings.SplitSeq(filepath.ToSlash(filepath.Dir(path)), "/") {
		name, text, found := strings.Cut(folder, "=")
		i := ddl.Ordinal(s, name)
		if !found || i < 0 || fields[i] != nil {
			continue
		}

		if plain, err := url.PathUnescape(text); err == nil {
			text = plain
		}

		value := column.NullDatum
		ok := text == "__HIVE_DEFAULT_PARTITION__" || text == "NULL"
		if parse, err := expr.Parser(s.Fields[i].Type); !ok && err == nil {
			value, ok = parse(text)
		}
		if !ok {
			return fmt.Errorf("folder %s: the value is not %s", folder, s.Fields[i].Type)
		}
		fields[i] = func() column.Datum { return value }
	}
	return nil
}

// archiveName matches the end of the path of a file that the archive has written.
var archiveName = regexp.MustCompile(`date_*=[\d-]+/\d{10}-\d{12}-\d{12}-[0-9a-f]{8}\.parquet$`)

// noteArchived asks the cluster whether the current file is in the stream's archive. If so, its readings are not
// archived again.
func (m *Import) noteArchived(ctx context.Context, path string) error {
	path, _ = filepath.Abs(path)
	name := archiveName.FindString(filepath.ToSlash(path))
	if name == "" || !m.archives {
		return nil
	}

	plan, err := m.core.Import(ctx, catalog.ImportRequest{Do: catalog.ImportPlan, Stream: m.schema.Name, ArchiveFile: name})
	if err == nil {
		m.archived[m.files+firstFile] = plan.Archived
	}
	return err
}
