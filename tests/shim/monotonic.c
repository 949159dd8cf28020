/* Moves the monotonic clock of a process forward.
 *
 *   MONOTONIC_AHEAD  names a file; the clock is ahead by a millisecond for each of its bytes
 *
 * To be preloaded before clock.c (64-bit Linux with glibc).
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <linux/futex.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static long long nanoseconds_ahead(void) {
    const char *ahead = getenv("MONOTONIC_AHEAD");
    struct stat file;
    return ahead && stat(ahead, &file) == 0 ? file.st_size * 1000000LL : 0;
}

static struct timespec shifted(struct timespec time, long long nanoseconds) {
    long long total = time.tv_sec * 1000000000LL + time.tv_nsec + nanoseconds;
    if (total < 0)
        total = 0;
    return (struct timespec){.tv_sec = total / 1000000000, .tv_nsec = total % 1000000000};
}

int clock_gettime(clockid_t clock, struct timespec *shown) {
    static int (*_Atomic next)(clockid_t, struct timespec *);
    if (!next)
        next = dlsym(RTLD_NEXT, "clock_gettime");
    int result = next(clock, shown);
    if (result == 0 && clock == CLOCK_MONOTONIC)
        *shown = shifted(*shown, nanoseconds_ahead());
    return result;
}

/* Rust's timed waits give the kernel a deadline on the monotonic clock. The kernel's clock has not moved, so without
 * this correction every such wait would be too long by the whole offset. */
long syscall(long number, ...) {
    static long (*_Atomic next)(long, ...);
    if (!next)
        next = dlsym(RTLD_NEXT, "syscall");
    long arguments[6];
    va_list list;
    va_start(list, number);
    for (int index = 0; index < 6; index++)
        arguments[index] = va_arg(list, long);
    va_end(list);

    struct timespec deadline;
    if (number == SYS_futex && ((int)arguments[1] & ~FUTEX_PRIVATE_FLAG) == FUTEX_WAIT_BITSET && arguments[3]) {
        deadline = shifted(*(const struct timespec *)arguments[3], -nanoseconds_ahead());
        arguments[3] = (long)&deadline;
    }
    return next(number, arguments[0], arguments[1], arguments[2], arguments[3], arguments[4], arguments[5]);
}
