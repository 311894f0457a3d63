package main

import (
	"os"
	"strings"
	"testing"
)

// go test reports a timeout as output of the test that has ended last, and then lets that one pass.
func TestTimeoutShowsTheTestThatHangs(t *testing.T) {
	var out strings.Builder
	r := newReport(&out)
	for _, e := range []event{
		{Action: "output", Test: "TestHangs", Output: "=== CONT  TestHangs\n"},
		{Action: "output", Test: "TestGood", Output: "--- PASS: TestGood (0.00s)\n"},
		{Action: "output", Test: "TestGood", Output: "panic: test timed out after 25m0s\n"},
		{Action: "output", Test: "TestGood", Output: "goroutine 7 [sync.Mutex.Lock]:\n"},
		{Action: "pass", Test: "TestGood"},
		{Action: "fail"},
	} {
		e.Package = "p"
		r.add(e)
	}
	r.printSummary()
	for _, want := range []string{"test timed out", "sync.Mutex.Lock", "unfinished: p TestHangs"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in:\n%s", want, &out)
		}
	}
}

// TestRun checks that each way to fail gives an error and shows its cause.
func TestRun(t *testing.T) {
	const source = `package p
		import ("syscall"; "testing")
		var exit = syscall.Exit
		func TestGood(t *testing.T) { t.Log("noise") }
		func TestOther(t *testing.T) { BODY }`
	for _, c := range []struct {
		body, want string
		fails      bool
	}{
		{`t.Skip()`, "tests: 1 passed, 0 failed, 1 skipped", false},
		{`t.Error("wrong value")`, "wrong value", true},
		{`println("crashed"); exit(3)`, "crashed", true},
		{`missing()`, "undefined: missing", true},
	} {
		t.Chdir(t.TempDir())
		if err := save("p_test.go", []byte(strings.Replace(source, "BODY", c.body, 1))); err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		err := run(&out, "times/p.txt", []string{"-vet=off", "p_test.go"})
		if got := out.String(); (err != nil) != c.fails || !strings.Contains(got, c.want) || strings.Contains(got, "noise") {
			t.Errorf("%s: error %v and this output, want %q:\n%s", c.body, err, c.want, got)
		}
		if times, err := os.ReadFile("times/p.txt"); !c.fails && !strings.Contains(string(times), "TestGood") {
			t.Errorf("times: %q, %v", times, err)
		}
	}
}
