package devservices

import (
	"bytes"
	"encoding/json"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Spark runs SELECTs in Apache Spark over files, given as TABLE=FILE, and returns the rows of each as JSON.
func Spark(t testing.TB, queries []string, files ...string) (answers [][]string) {
	t.Helper()
	asked, err := json.Marshal(queries)
	if err != nil {
		t.Fatal(err)
	}
	text := runPython(t, asked, append([]string{filepath.Join(scripts(t), "spark", "answers.py")}, files...)...)
	for part := range strings.SplitSeq(strings.TrimSuffix(text, "\n"), "\n\n") {
		answers = append(answers, strings.Split(strings.TrimSpace(part), "\n"))
	}
	return answers
}

// Python runs a program that has DuckDB and pandas, and returns what it prints.
func Python(t testing.TB, program string, args ...string) string {
	t.Helper()
	return runPython(t, nil, append([]string{"-c", program}, args...)...)
}

func runPython(t testing.TB, input []byte, args ...string) string {
	t.Helper()
	run := exec.CommandContext(t.Context(), fetch(t, "Python with Apache Spark, DuckDB and pandas", "spark/python.sh"), args...)
	var complaints bytes.Buffer
	run.Stdin, run.Stderr = bytes.NewReader(input), &complaints
	text, err := run.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", args[0], err, complaints.String())
	}
	return string(text)
}

// SparkSubmit runs a job with spark-submit, on one local core.
func SparkSubmit(t testing.TB, job ...string) {
	t.Helper()
	python := fetch(t, "Python with Apache Spark", "spark/python.sh")
	args := []string{"--master", "local[1]", "--driver-java-options", "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"}
	for _, setting := range []string{"ui.enabled=false", "driver.host=127.0.0.1", "sql.shuffle.partitions=1", "log.level=ERROR"} {
		args = append(args, "--conf", "spark."+setting)
	}
	run := exec.CommandContext(t.Context(), filepath.Join(filepath.Dir(python), "spark-submit"), append(args, job...)...)
	run.Dir, run.Env = t.TempDir(), append(run.Environ(), "PYSPARK_PYTHON="+python, "SPARK_LOCAL_IP=127.0.0.1")
	if out, err := run.CombinedOutput(); err != nil {
		t.Fatalf("spark-submit: %v\n%s", err, out)
	}
}

// LintSparkJob checks a generated job with ruff and mypy.
func LintSparkJob(t testing.TB, job string) {
	t.Helper()
	lint := exec.CommandContext(t.Context(), filepath.Join(scripts(t), "spark", "lint.sh"), job)
	if out, err := lint.CombinedOutput(); err != nil {
		t.Errorf("%s: %v\n%s", job, err, out)
	}
}
