package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
)

// A child whose standard output is in NAME.out, and whose standard error is in NAME.log.
type process struct {
	command *exec.Cmd
	name    string
	input   io.Writer
	exited  chan struct{}
}

// child prepares a command that dies with this program.
func child(ctx context.Context, words ...string) *exec.Cmd {
	command := exec.CommandContext(ctx, words[0], words[1:]...)
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return command
}

func start(name string, words ...string) *process {
	p := &process{child(context.Background(), words...), name, nil, make(chan struct{})}
	output := value(os.Create(name + ".out"))
	defer output.Close()
	log := value(os.OpenFile(name+".log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644))
	defer log.Close()
	p.command.Stdout, p.command.Stderr, p.input = output, log, value(p.command.StdinPipe())
	must(p.command.Start())
	go func() {
		_ = p.command.Wait() // Most children are killed.
		close(p.exited)
	}()
	return p
}

// run returns the standard output of a command. An error includes its standard error.
func run(input string, words ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	command, log := child(ctx, words...), &bytes.Buffer{}
	command.Stdin, command.Stderr = strings.NewReader(input), log
	output, err := command.Output()
	if err != nil {
		err = fmt.Errorf("%w: %s", err, log)
	}
	return string(output), err
}

func (p *process) signal(signal syscall.Signal) {
	p.requireAlive()
	must(p.command.Process.Signal(signal))
}

// stop sends a signal, and waits for the exit.
func (p *process) stop(signal syscall.Signal) {
	p.signal(signal)
	waitFor(p.name+" exits", p.hasExited)
}

func (p *process) hasExited() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

func (p *process) requireAlive() {
	if p.hasExited() {
		log := value(os.ReadFile(p.name + ".log"))
		fatal("%s has ended with %s\n%s", p.name, p.command.ProcessState, log[max(0, len(log)-2000):])
	}
}

// status returns a number of /proc/PID/status. Sizes are in KiB.
func (p *process) status(name string) float64 {
	status := string(value(os.ReadFile(fmt.Sprintf("/proc/%d/status", p.command.Process.Pid))))
	_, rest, _ := strings.Cut(status, "\n"+name+":")
	return value(strconv.ParseFloat(strings.Fields(rest)[0], 64))
}

// cpuSeconds returns the processor time that it has used.
func (p *process) cpuSeconds() float64 {
	stat := string(value(os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.command.Process.Pid))))
	// The 14th and 15th field count hundredths of a second. The second ends with a parenthesis.
	fields := strings.Fields(stat[strings.LastIndex(stat, ")")+1:])
	return float64(value(strconv.Atoi(fields[11]))+value(strconv.Atoi(fields[12]))) / 100
}

// lines returns the complete lines of the standard output so far.
func (p *process) lines() []string {
	lines := strings.Split(string(value(os.ReadFile(p.name+".out"))), "\n")
	return lines[:len(lines)-1]
}

func (p *process) waitForLines(count int) []string {
	waitFor(fmt.Sprintf("%d lines in %s.out", count, p.name), func() bool {
		p.requireAlive()
		return len(p.lines()) >= count
	})
	return p.lines()
}
