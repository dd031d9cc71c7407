// Command testpart runs those tests of a test binary that belong to some parts of the suite.
//
//	SIGNALBOX_PARTS='kafka mqtt' go test -exec 'testpart ROOT' ./...
//
// ROOT/.ci/parts.txt assigns tests to parts. Every test belongs to exactly one: an unlisted test to "unit".
// A run of "unit" also includes the part "sampled", with a few of its seeds; see package sample.
package main

import (
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"signalbox/deploy/dev/sample"
)

const listPath = ".ci/parts.txt"

func main() {
	log.SetFlags(0)
	if len(os.Args) < 3 {
		log.Fatal("usage: testpart ROOT TEST-BINARY [ARGUMENT...]")
	}
	log.Fatal(run(os.Args[1], os.Args[2:]))
}

// run returns only with an error. go test starts it in the folder of the package.
func run(root string, command []string) error {
	list, err := os.ReadFile(filepath.Join(root, listPath))
	if err != nil {
		return err
	}
	dir, err := syscall.Getwd() // without symbolic links, like make's CURDIR
	if err != nil {
		return err
	}
	tests, err := exec.Command(command[0], "-test.list=^(Test|Fuzz|Example)").Output()
	if err != nil {
		return fmt.Errorf("list the tests of %s: %w", dir, err)
	}
	parts := strings.Fields(os.Getenv("SIGNALBOX_PARTS"))
	pkg, names := strings.TrimPrefix(dir, root+"/"), strings.Fields(string(tests))
	if err := markUnitTests(string(list), pkg, names); err != nil {
		return err
	}
	skip, reduce, err := choose(string(list), pkg, names, parts)
	if err != nil {
		return err
	}
	if len(skip) > 0 {
		command = append(command, "-test.skip=^("+strings.Join(skip, "|")+")$")
	}
	if err := os.Setenv(sample.Variable, strings.Join(reduce, " ")); err != nil {
		return err
	}
	return syscall.Exec(command[0], command, os.Environ())
}

// markUnitTests names the tests of make test, which dev.Require refuses a server even when they run beside others.
func markUnitTests(list, pkg string, tests []string) error {
	others, _, err := choose(list, pkg, tests, []string{"unit"})
	if err != nil {
		return err
	}
	unit := slices.DeleteFunc(slices.Clone(tests), func(test string) bool { return slices.Contains(others, test) })
	return os.Setenv("SIGNALBOX_UNIT_TESTS", strings.Join(unit, " "))
}

// choose returns the tests of a package to skip, and those to run with a sample of their seeds.
func choose(list, pkg string, tests, parts []string) (skip, reduce []string, err error) {
	skip, err = excluded(list, pkg, tests, parts)
	if err != nil || !slices.Contains(parts, "unit") {
		return skip, nil, err
	}
	others, err := excluded(list, pkg, tests, []string{"sampled"})
	isSampled := func(test string) bool { return !slices.Contains(others, test) }
	for _, test := range skip {
		if isSampled(test) {
			reduce = append(reduce, test)
		}
	}
	return slices.DeleteFunc(skip, isSampled), reduce, err
}

// excluded returns the tests of a package that belong to none of the parts.
func excluded(list, pkg string, tests, parts []string) (skip []string, err error) {
	unlisted := slices.Clone(tests)
	for i, line := range strings.Split(list, "\n") {
		fields := strings.Fields(line)
		if len(fields) == 0 || strings.HasPrefix(line, "#") {
			continue
		}
		if len(fields) != 3 {
			return nil, fmt.Errorf("%s:%d: want a part, a package and a regular expression", listPath, i+1)
		}
		if fields[1] != pkg {
			continue
		}
		pattern, err := regexp.Compile("^Test(" + fields[2] + ")$")
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", listPath, i+1, err)
		}
		if !slices.ContainsFunc(unlisted, pattern.MatchString) {
			return nil, fmt.Errorf("%s:%d: no test of %s matches; correct or delete the line", listPath, i+1, pkg)
		}
		for _, test := range unlisted {
			if pattern.MatchString(test) && !slices.Contains(parts, fields[0]) {
				skip = append(skip, test)
			}
		}
		unlisted = slices.DeleteFunc(unlisted, pattern.MatchString)
	}
	if !slices.Contains(parts, "unit") {
		skip = append(skip, unlisted...)
	}
	return skip, nil
}
