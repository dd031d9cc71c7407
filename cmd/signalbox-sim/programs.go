package main

import (
	"os"
	"path/filepath"
)

// buildDir is where make build puts the programs, and the default of every flag that names one.
const buildDir = "bin"

// locate resolves the path of a Signalbox program. An installation has no buildDir in the working directory;
// its programs are next to this one. Any other path is the user's choice and is returned unchanged.
func locate(program string) string {
	if _, err := os.Stat(program); err == nil || filepath.Dir(program) != buildDir {
		return program
	}
	self, err := os.Executable()
	if err != nil {
		return program
	}
	return filepath.Join(filepath.Dir(self), filepath.Base(program))
}
