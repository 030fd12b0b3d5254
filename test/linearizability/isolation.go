package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"syscall"
)

// Each run has its own PID and mount namespaces, and thus its own names for network namespaces. The
// kernel frees them all when the run's first process exits, and parallel runs do not interfere.

const isolatedEnvVar = "JUDGE_APART"

// runIsolated re-executes this program as PID 1 of new namespaces, and returns its exit code.
func runIsolated() int {
	// Pdeathsig fires when the parent thread exits, so stay on this thread.
	runtime.LockOSThread()
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Env = append(os.Environ(), isolatedEnvVar+"=1")
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWPID, Pdeathsig: syscall.SIGKILL, Setpgid: true}
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	if err := cmd.Start(); err != nil {
		fmt.Fprintln(os.Stderr, "judge: cannot create namespaces, which needs Linux and root:", err)
		return 2
	}
	go func() {
		for each := range signals {
			_ = cmd.Process.Signal(each)
		}
	}()
	err := cmd.Wait()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() >= 0 {
		return exit.ExitCode()
	}
	if err != nil {
		return 2
	}
	return 0
}

// mountPrivateFilesystems gives the run its own /proc and an empty /run, where `ip netns` stores
// names.
func mountPrivateFilesystems() {
	must(syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_PRIVATE, ""))
	must(syscall.Mount("proc", "/proc", "proc", 0, ""))
	must(syscall.Mount("judge", "/run", "tmpfs", 0, ""))
}
