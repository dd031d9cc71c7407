package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"signalbox/internal/atomicfile"
	"signalbox/internal/disk"
)

// seenFile is the file in data_dir that remembers the backup folder.
const seenFile = "backup-place.json"

// seen is the content of seenFile: the backup folder as mounted last found it.
type seen struct {
	To    string `json:"to"`
	Apart bool   `json:"apart"` // it was on another disk than data_dir
}

// mounted fails if the disk of a backup folder seems to be unmounted. Call it before writing a backup. Without its
// disk, the folder looks missing or empty, and the backup would land on the very disk whose loss it is meant to
// survive. To detect that, mounted records the folder in data_dir, and whether it was on another disk.
func mounted(in Place, dataDir string) error {
	to, ok := in.(folder)
	if !ok {
		return nil
	}

	path := filepath.Join(dataDir, seenFile)
	was := seen{}
	now := seen{To: string(to)}
	if text, err := os.ReadFile(path); err == nil {
		_ = json.Unmarshal(text, &was) // an unreadable file is overwritten below
	}
	known := was.To == now.To

	info, err := os.Stat(now.To)
	switch {
	case errors.Is(err, fs.ErrNotExist) && known:
		return fmt.Errorf("%s is gone, and backups were there: mount its disk. If they shall begin anew there, make the folder", to)
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	}

	here, err := os.Stat(dataDir)
	if err != nil {
		return err
	}
	now.Apart = disk.Number(info) != disk.Number(here)
	switch {
	case known && was.Apart && !now.Apart:
		return fmt.Errorf(
			"%s is on the disk of %s now, and was on another one: mount that disk. If backups shall stay on this disk, remove %s",
			to, dataDir, path)
	case now == was:
		return nil
	}

	text, err := json.Marshal(now)
	if err != nil {
		return err
	}
	return atomicfile.Write(path, append(text, '\n'), 0o600)
}
