package devservices

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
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
	text := runPython(t, []string{sparkJava(t)}, asked, append([]string{filepath.Join(scripts(t), "spark", "answers.py")}, files...)...)
	for part := range strings.SplitSeq(strings.TrimSuffix(text, "\n"), "\n\n") {
		answers = append(answers, strings.Split(strings.TrimSpace(part), "\n"))
	}
	return answers
}

// Python runs a program that has DuckDB and pandas, and returns what it prints.
func Python(t testing.TB, program string, args ...string) string {
	t.Helper()
	return runPython(t, nil, nil, append([]string{"-c", program}, args...)...)
}

func runPython(t testing.TB, env []string, input []byte, args ...string) string {
	t.Helper()
	run := exec.CommandContext(t.Context(), fetch(t, "Python with Apache Spark, DuckDB and pandas", "spark/python.sh"), args...)
	var complaints bytes.Buffer
	run.Env = append(os.Environ(), env...)
	run.Stdin = bytes.NewReader(input)
	run.Stderr = &complaints
	text, err := run.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", args[0], err, complaints.String())
	}
	return string(text)
}

// sparkJava is the setting that gives Spark the Java whose formatting of numbers the engine follows.
func sparkJava(t testing.TB) string {
	t.Helper()
	return "JAVA_HOME=" + fetch(t, "Java 17", "java17.sh")
}

// quickJVM suits processes that spend most of their time loading classes, and end before the best compiler pays.
const quickJVM = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:+UnlockDiagnosticVMOptions -XX:-BytecodeVerificationRemote"

// sparkCommand is the command line of one of Spark's programs.
func sparkCommand(t testing.TB, program string, args ...string) []string {
	t.Helper()
	python := fetch(t, "Python with Apache Spark", "spark/python.sh")
	homes, _ := filepath.Glob(filepath.Join(filepath.Dir(python), "../lib/python*/site-packages/pyspark"))
	if len(homes) != 1 {
		t.Fatalf("Spark is in %q", homes)
	}
	return append([]string{"env", sparkJava(t), "SPARK_HOME=" + homes[0], "PYSPARK_PYTHON=" + python, "SPARK_LOCAL_IP=127.0.0.1",
		filepath.Join(homes[0], "bin", program)}, args...)
}

func sparkSettings(settings ...string) (args []string) {
	for _, setting := range append(settings, "ui.enabled=false", "driver.host=127.0.0.1", "log.level=ERROR") {
		args = append(args, "--conf", "spark."+setting)
	}
	return args
}

// SparkSubmit runs a job with spark-submit, on one local core, and returns what it prints.
func SparkSubmit(t testing.TB, job ...string) string {
	t.Helper()
	return sparkSubmit(t, nil, job)
}

// SparkSubmitWithConnectors is SparkSubmit for a job that uses Cassandra or Kafka.
func SparkSubmitWithConnectors(t testing.TB, job ...string) string {
	t.Helper()
	connectors := "SPARK_DIST_CLASSPATH=" + filepath.Join(jars(t, "spark-connectors"), "*")
	patient := []string{"--conf", "spark.cassandra.connection.timeoutMS=120000"}
	return sparkSubmit(t, []string{"env", connectors}, append(patient, job...))
}

func sparkSubmit(t testing.TB, env, job []string) string {
	t.Helper()
	args := slices.Concat(env, sparkCommand(t, "spark-submit", "--master", "local[1]", "--driver-java-options", quickJVM),
		sparkSettings("sql.shuffle.partitions=1"), job)
	run := exec.CommandContext(t.Context(), args[0], args[1:]...)
	run.Dir = t.TempDir()
	out, err := run.CombinedOutput()
	if err != nil {
		t.Fatalf("spark-submit: %v\n%s", err, out)
	}
	return string(out)
}

// LintSparkJob checks a generated job, and programs that import it, with ruff and mypy.
func LintSparkJob(t testing.TB, files ...string) {
	t.Helper()
	lint := exec.CommandContext(t.Context(), filepath.Join(scripts(t), "spark", "lint.sh"), files...)
	if out, err := lint.CombinedOutput(); err != nil {
		t.Errorf("%s: %v\n%s", files, err, out)
	}
}
