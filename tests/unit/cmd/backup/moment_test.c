/* On a host in Berlin, on Sunday, 1 March 2026, at 16:00 local time. */
#include "backup/moment.h"
#include "base/time_text.h"
#include "base/units.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define NOW_MS UINT64_C(1772377200000)

static void check(const char *expected, const char *const *texts)
{
    for (; *texts; texts++) {
        uint64_t ms;
        char moment[TIME_TEXT_BYTES];
        const char *said = moment;
        if (err_ok(moment_parse(*texts, NOW_MS, &ms, &said)))
            time_text_format(ms * NS_PER_MS, moment);
        if (!strstr(said, expected) || (said != moment && *expected == '2'))
            fail_msg("\"%s\" gives \"%s\", not \"%s\"", *texts, said, expected);
    }
}

#define EXPECT(expected, ...) check(expected, (const char *const[]){__VA_ARGS__, NULL})

static void takes_usual_spellings(void **state)
{
    EXPECT("2026-03-01T14:30:00Z", "2026-03-01T14:30:00Z", "2026-03-01t14:30:00z",
           "2026-03-01T14:30Z", "2026-03-01 14:30:00+00:00", "2026-03-01T14:30:00+0000",
           "2026-03-01 09:30:00-05", "2026-03-01T20:00:00+05:30", "2026-03-01 14:30:00 UTC",
           "2026-03-01 22:30:00 +0800 CST", "2026-03-01 15:30", "2026/03/01 15:30:00",
           "20260301T143000Z", "Sun Mar  1 14:30:00 UTC 2026", "Sun Mar  1 03:30:00 PM CET 2026",
           "Sun Mar  1 15:30:00 2026", "Sun, 01 Mar 2026 15:30:00 +0100",
           "Sun 2026-03-01 15:30:00 CET", "@1772375400", "15:30", "today 14:30 UTC", " 3:30pm\n",
           "30m ago", "30 minutes ago", "-30min", "0.5h", "29m60s ago");
    EXPECT("2026-03-01T14:30:00.123Z", "2026-03-01T14:30:00.123999999Z",
           "2026-03-01T14:30:00,123+00:00", "@1772375400.123");
    EXPECT("2026-02-28T13:00:00Z", "yesterday 14:00", "1 day 2 hours ago");
    EXPECT("2026-03-01T15:00:00Z", "now", "today 01:00 +10");
    EXPECT("2024-02-29T11:00:00Z", "2024-02-29 12:00 pm");
    EXPECT("2025-10-26T00:30:00Z", "2025-10-26 02:30 CEST");
    EXPECT("2017-01-01T00:00:00Z", "2016-12-31T23:59:60Z");
}

static void guesses_nothing(void **state)
{
    EXPECT("does not exist", "2026-02-30T10:00:00Z", "2026-02-29 10:00", "2026-03-01 24:00",
           "2026-03-01 10:60", "2026-03-01 10:00:61", "2026-03-29 02:30", "Mon 2026-03-01 10:00",
           "2026-03-01 10:00 +25");
    EXPECT("ambiguous", "2025-10-26 02:30", "2026-03-01", "yesterday", "17:00",
           "2026-03-01 10:00 CST", "1772375400");
    EXPECT("must look like", "", " ", "ago", "@", "-10m ago", "1M ago", "10 months ago",
           "01/03/2026 10:00", "Mar 1 10:00", "2026-13-01 10:00", "2026-03-01 10:00 UTC+1",
           "2026-03-01 13:00 pm", "2026-03-01 10:3", "2026-03-01T10:00:00Z!");
    EXPECT("must lie in", "26-03-01 10:00", "1969-12-31T23:59:59Z", "@1772375400000", "99999d ago");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(takes_usual_spellings),
        cmocka_unit_test(guesses_nothing),
    };
    setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
