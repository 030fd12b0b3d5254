/*
 * Offsets the wall clock of one process. Load this library with LD_PRELOAD, and set JUDGE_CLOCK to
 * an eight-byte file that holds the offset in nanoseconds. The file is memory-mapped, so changes
 * take effect immediately. The monotonic clock is unaffected, as when a host's clock is set.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static volatile int64_t *offset;
static int (*real)(clockid_t, struct timespec *);

[[gnu::constructor]] static void map_offset_file() {
  const char *path = getenv("JUDGE_CLOCK");
  real = dlsym(RTLD_NEXT, "clock_gettime");
  if (path == nullptr) return;
  int file = open(path, O_RDONLY | O_CLOEXEC);
  if (file < 0) return;
  void *found = mmap(nullptr, sizeof *offset, PROT_READ, MAP_SHARED, file, 0);
  close(file);
  if (found != MAP_FAILED) offset = found;
}

int clock_gettime(clockid_t id, struct timespec *at) {
  if (real == nullptr) real = dlsym(RTLD_NEXT, "clock_gettime");
  int result = real(id, at);
  if (result != 0 || offset == nullptr || (id != CLOCK_REALTIME && id != CLOCK_REALTIME_COARSE)) return result;
  int64_t all = (int64_t)at->tv_sec * 1000000000 + at->tv_nsec + *offset;
  at->tv_sec = all / 1000000000;
  at->tv_nsec = all % 1000000000;
  return 0;
}

int gettimeofday(struct timeval *restrict at, void *restrict) {
  struct timespec now;
  if (clock_gettime(CLOCK_REALTIME, &now) != 0) return -1;
  at->tv_sec = now.tv_sec;
  at->tv_usec = now.tv_nsec / 1000;
  return 0;
}

time_t time(time_t *at) {
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  if (at != nullptr) *at = now.tv_sec;
  return now.tv_sec;
}
