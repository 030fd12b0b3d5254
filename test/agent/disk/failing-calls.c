/*
 * An LD_PRELOAD library that fails file operations below the directory $FAULT_ROOT, in Node.js and in
 * LevelDB alike. The process controls it by calling access(2) on these paths:
 *
 *   /fault/arm/SKIP/COUNT/ERRNO  lets SKIP operations that can fail with ERRNO pass, and fails COUNT
 *   /fault/sync                  fails the next sync of a log with EIO
 *   /fault/disarm                ends the faults, and succeeds if an armed one was injected
 */
#define _GNU_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* What an operation needs. Every operation can fail with EIO. */
enum { DEVICE = 0, DESCRIPTOR = 1, SPACE = 2 };

static atomic_int fault, first, count, seen, fails_log_sync;

#define REAL(name) \
  ({ static void *real; (typeof(&name))(real ?: (real = dlsym(RTLD_NEXT, #name))); })

static bool fails(const char *path, int needs) {
  int error = fault;
  const char *root = getenv("FAULT_ROOT");
  if (error == 0 || strncmp(path, root, strlen(root)) != 0) return false;
  if (error == EMFILE && !(needs & DESCRIPTOR)) return false;
  if (error == ENOSPC && !(needs & SPACE)) return false;
  int index = seen++;
  if (index < first || index >= first + count) return false;
  errno = error;
  return true;
}

static const char *path_of(int fd) {
  static thread_local char path[4096];
  char link[32];
  int saved = errno;
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  ssize_t length = readlink(link, path, sizeof path - 1);
  path[length < 0 ? 0 : length] = 0;
  errno = saved;
  return path;
}

static bool fails_fd(int fd, int needs) { return fault != 0 && fails(path_of(fd), needs); }

int access(const char *path, int mode) {
  int skip, length, error;
  if (sscanf(path, "/fault/arm/%d/%d/%d", &skip, &length, &error) == 3) {
    seen = 0;
    first = skip;
    count = length;
    fault = error;
    return 0;
  }
  if (strcmp(path, "/fault/sync") == 0) {
    fails_log_sync = 1;
    return 0;
  }
  if (strcmp(path, "/fault/disarm") == 0) {
    fault = 0;
    fails_log_sync = 0;
    errno = ENOENT;
    return seen > first ? 0 : -1;
  }
  return fails(path, DEVICE) ? -1 : REAL(access)(path, mode);
}

int open64(const char *path, int flags, ...) {
  va_list rest;
  va_start(rest, flags);
  int mode = flags & O_CREAT ? va_arg(rest, int) : 0;
  va_end(rest);
  if (fails(path, DESCRIPTOR | (flags & O_CREAT ? SPACE : 0))) return -1;
  return REAL(open64)(path, flags, mode);
}

/* A sync that does not fail does nothing, which saves time: no test here cuts the power. */
int fdatasync(int fd) {
  if (fails_log_sync && strstr(path_of(fd), ".log")) {
    fails_log_sync = 0;
    errno = EIO;
    return -1;
  }
  return fails_fd(fd, SPACE) ? -1 : 0;
}

int fsync(int fd) { return fails_fd(fd, SPACE) ? -1 : 0; }

/* A failed write stores half of its bytes. */
size_t (fwrite_unlocked)(const void *bytes, size_t size, size_t n, FILE *file) {
  bool is_failing = fails_fd(fileno(file), SPACE);
  int error = errno;
  size_t written = REAL(fwrite_unlocked)(bytes, size, is_failing ? n / 2 : n, file);
  if (is_failing) errno = error;
  return written;
}

#define WRAP(type, name, parameters, arguments, is_failing, failure) \
  type (name) parameters { return is_failing ? failure : REAL(name) arguments; }

WRAP(FILE *, fopen64, (const char *p, const char *m), (p, m),
     fails(p, DESCRIPTOR | (*m == 'r' ? 0 : SPACE)), nullptr)
WRAP(size_t, fread_unlocked, (void *b, size_t s, size_t n, FILE *f), (b, s, n, f),
     fails_fd(fileno(f), DEVICE), 0)
WRAP(int, fflush_unlocked, (FILE *f), (f), fails_fd(fileno(f), SPACE), EOF)
WRAP(ssize_t, read, (int fd, void *b, size_t n), (fd, b, n), fails_fd(fd, DEVICE), -1)
WRAP(ssize_t, pread64, (int fd, void *b, size_t n, off64_t o), (fd, b, n, o), fails_fd(fd, DEVICE), -1)
WRAP(ssize_t, write, (int fd, const void *b, size_t n), (fd, b, n), fails_fd(fd, SPACE), -1)
WRAP(ssize_t, pwrite64, (int fd, const void *b, size_t n, off64_t o), (fd, b, n, o),
     fails_fd(fd, SPACE), -1)
WRAP(int, mkdir, (const char *p, mode_t m), (p, m), fails(p, SPACE), -1)
WRAP(int, link, (const char *p, const char *q), (p, q), fails(p, SPACE), -1)
WRAP(int, rename, (const char *p, const char *q), (p, q), fails(p, SPACE), -1)
WRAP(int, unlink, (const char *p), (p), fails(p, DEVICE), -1)
WRAP(DIR *, opendir, (const char *p), (p), fails(p, DESCRIPTOR), nullptr)
WRAP(struct dirent64 *, readdir64, (DIR *d), (d), fails_fd(dirfd(d), DEVICE), nullptr)
WRAP(int, scandir64,
     (const char *p, struct dirent64 ***l, int (*f)(const struct dirent64 *),
      int (*c)(const struct dirent64 **, const struct dirent64 **)),
     (p, l, f, c), fails(p, DESCRIPTOR), -1)
