/* Changes the wall clock of a process. Its monotonic clock keeps running.
 *
 *   CLOCK_AT     stops it at this time, in seconds since 1970
 *   CLOCK_AHEAD  names a file; the clock is ahead by a second for each of its bytes, since a length changes atomically
 *
 * To be preloaded into the process (64-bit Linux with glibc, or macOS). Raw system calls are not intercepted.
 */
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static int real_clock_gettime(clockid_t clock, struct timespec *now) {
#ifdef __APPLE__
    /* dyld does not redirect calls made by the interposing library itself. */
    return clock_gettime(clock, now);
#else
    return (int)syscall(SYS_clock_gettime, clock, now);
#endif
}

static struct timespec wall(void) {
    const char *at = getenv("CLOCK_AT"), *ahead = getenv("CLOCK_AHEAD");
    struct timespec now = {.tv_sec = at ? (time_t)atoll(at) : 0};
    struct stat file;
    if (!at)
        real_clock_gettime(CLOCK_REALTIME, &now);
    if (ahead && stat(ahead, &file) == 0)
        now.tv_sec += file.st_size;
    return now;
}

#ifdef __APPLE__

static int shifted_clock_gettime(clockid_t clock, struct timespec *shown) {
    if (clock != CLOCK_REALTIME)
        return real_clock_gettime(clock, shown);
    *shown = wall();
    return 0;
}

/* Replacement and original. gettimeofday is left alone, because the real clock_gettime calls it. */
__attribute__((used, section("__DATA,__interpose")))
static const void *interpose[] = {(const void *)shifted_clock_gettime, (const void *)clock_gettime};

#else

#define EXPORT __attribute__((visibility("default")))

EXPORT int clock_gettime(clockid_t clock, struct timespec *shown) {
    if (clock != CLOCK_REALTIME && clock != CLOCK_REALTIME_COARSE)
        return real_clock_gettime(clock, shown);
    *shown = wall();
    return 0;
}

EXPORT int gettimeofday(struct timeval *restrict shown, void *restrict zone) {
    (void)zone;
    struct timespec now = wall();
    shown->tv_sec = now.tv_sec;
    shown->tv_usec = now.tv_nsec / 1000;
    return 0;
}

EXPORT time_t time(time_t *shown) {
    time_t now = wall().tv_sec;
    if (shown)
        *shown = now;
    return now;
}

#endif
