/* Changes the wall clock of a process. Its monotonic clock keeps running.
 *
 *   CLOCK_AT     stops it at this time, in seconds since 1970
 *   CLOCK_AHEAD  names a file; the clock is ahead by a second for each of its bytes, since a length changes atomically
 *
 * To be preloaded into the process (64-bit Linux, glibc). Raw system calls are not intercepted.
 */
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#define EXPORT __attribute__((visibility("default")))

static struct timespec wall(void) {
    const char *at = getenv("CLOCK_AT"), *ahead = getenv("CLOCK_AHEAD");
    struct timespec now = {.tv_sec = at ? (time_t)atoll(at) : 0};
    struct stat file;
    if (!at)
        syscall(SYS_clock_gettime, CLOCK_REALTIME, &now);
    if (ahead && stat(ahead, &file) == 0)
        now.tv_sec += file.st_size;
    return now;
}

EXPORT int clock_gettime(clockid_t clock, struct timespec *shown) {
    if (clock != CLOCK_REALTIME && clock != CLOCK_REALTIME_COARSE)
        return (int)syscall(SYS_clock_gettime, clock, shown);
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
