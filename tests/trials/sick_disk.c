// Preloaded into a node, this library delays calls on every path that begins with $SICK_DISK.
// A fault lasts while a file of its name exists in the folder $SICK_DISK_FAULTS: see sick_disk.py.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static bool has(const char *fault) {
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", getenv("SICK_DISK_FAULTS"), fault);
    return access(path, F_OK) == 0;
}

static void before_sync(void) {
    if (has("slow")) sleep(4);
    while (has("hung") || has("frozen")) usleep(50000);
}

static void before_path(const char *path) {
    const char *disk = getenv("SICK_DISK");
    while (path && strncmp(path, disk, strlen(disk)) == 0 && has("frozen")) usleep(50000);
}

static void before_file(int file) {
    if (!has("frozen")) return;
    char link[32], path[PATH_MAX] = {0};
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    if (readlink(link, path, sizeof path - 1) > 0) before_path(path);
}

#define WRAP(type, name, parameters, arguments, wait) \
    type name parameters {                            \
        static type(*real) parameters;                \
        if (!real) real = dlsym(RTLD_NEXT, #name);    \
        wait;                                         \
        return real arguments;                        \
    }

WRAP(int, fsync, (int f), (f), before_sync())
WRAP(int, fdatasync, (int f), (f), before_sync())
WRAP(ssize_t, read, (int f, void *b, size_t n), (f, b, n), before_file(f))
WRAP(ssize_t, write, (int f, const void *b, size_t n), (f, b, n), before_file(f))
WRAP(ssize_t, pread64, (int f, void *b, size_t n, off_t at), (f, b, n, at), before_file(f))
WRAP(ssize_t, pwrite64, (int f, const void *b, size_t n, off_t at), (f, b, n, at), before_file(f))
WRAP(int, open64, (const char *p, int flags, int mode), (p, flags, mode), before_path(p))
WRAP(void *, opendir, (const char *p), (p), before_path(p))
WRAP(int, statx, (int f, const char *p, int flags, unsigned mask, void *out),
     (f, p, flags, mask, out), (before_file(f), before_path(p)))
