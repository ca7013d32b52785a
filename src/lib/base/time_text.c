#include "base/time_text.h"

#include "base/number.h"
#include "base/units.h"

#include <stdio.h>
#include <time.h>

size_t time_text_format(uint64_t wall_ns, char ret_text[TIME_TEXT_BYTES])
{
    time_t seconds = (time_t)(wall_ns / NS_PER_S);
    struct tm tm;
    if (!gmtime_r(&seconds, &tm))
        memset(&tm, 0, sizeof(tm));
    size_t n = strftime(ret_text, TIME_TEXT_BYTES, "%Y-%m-%dT%H:%M:%S", &tm);
    unsigned rest = (unsigned)(wall_ns % NS_PER_S);
    if (rest) {
        n += (size_t)snprintf(ret_text + n, TIME_TEXT_BYTES - n, ".%09u", rest);
        while (ret_text[n - 1] == '0')
            n--;
    }
    return n + (size_t)snprintf(ret_text + n, TIME_TEXT_BYTES - n, "Z");
}

/* So many digits; false: they are none. */
static bool take_digits(struct bytes *at, unsigned count, int *ret_number)
{
    uint64_t number;
    if (at->len < count || !number_from_bytes(bytes_of(at->data, count), 10, INT32_MAX, &number))
        return false;
    *at = bytes_skip(*at, count);
    *ret_number = (int)number;
    return true;
}

static bool take_char(struct bytes *at, char c)
{
    if (at->len == 0 || at->data[0] != (uint8_t)c)
        return false;
    *at = bytes_skip(*at, 1);
    return true;
}

static bool take_fraction(struct bytes *at, int64_t *ret_ns)
{
    int64_t ns = 0;
    if (take_char(at, '.')) {
        int64_t scale = NS_PER_S / 10;
        size_t n = 0;
        for (; n < at->len && at->data[n] >= '0' && at->data[n] <= '9'; n++, scale /= 10)
            ns += (at->data[n] - '0') * scale;
        if (n == 0 || n > 18)
            return false;
        *at = bytes_skip(*at, n);
    }
    *ret_ns = ns;
    return true;
}

static bool take_zone(struct bytes *at, int *ret_offset_s)
{
    *ret_offset_s = 0;
    if (take_char(at, 'Z'))
        return true;
    int sign = take_char(at, '-') ? -1 : take_char(at, '+') ? 1 : 0;
    int hours;
    int minutes;
    if (!sign || !take_digits(at, 2, &hours) || !take_char(at, ':') ||
        !take_digits(at, 2, &minutes) || hours > 23 || minutes > 59)
        return false;
    *ret_offset_s = sign * (hours * 3600 + minutes * 60);
    return true;
}

err time_text_parse(struct bytes text, int64_t *ret_wall_ns)
{
    struct tm tm = {0};
    int64_t ns;
    int offset_s;
    bool fine = take_digits(&text, 4, &tm.tm_year) && take_char(&text, '-') &&
                take_digits(&text, 2, &tm.tm_mon) && take_char(&text, '-') &&
                take_digits(&text, 2, &tm.tm_mday) && take_char(&text, 'T') &&
                take_digits(&text, 2, &tm.tm_hour) && take_char(&text, ':') &&
                take_digits(&text, 2, &tm.tm_min) && take_char(&text, ':') &&
                take_digits(&text, 2, &tm.tm_sec) && take_fraction(&text, &ns) &&
                take_zone(&text, &offset_s) && text.len == 0;
    /* Beyond these years nanoseconds do not fit. */
    if (!fine || tm.tm_year < 1970 || tm.tm_year > 2261 || tm.tm_mon < 1 || tm.tm_mon > 12 ||
        tm.tm_mday < 1 || tm.tm_mday > 31 || tm.tm_hour > 23 || tm.tm_min > 59 || tm.tm_sec > 60)
        return ERR_SYNTAX;
    tm.tm_year -= 1900;
    tm.tm_mon -= 1;
    /* timegm moves a day that its month lacks into the next month. A leap second would move it too.
     */
    int day = tm.tm_mday, second = tm.tm_sec;
    tm.tm_sec = 0;
    int64_t minute_s = timegm(&tm);
    if (tm.tm_mday != day)
        return ERR_SYNTAX;
    *ret_wall_ns = (minute_s + second - offset_s) * NS_PER_S + ns;
    return OK;
}
