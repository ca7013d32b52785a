#include "base/number.h"

#include "base/array.h"

#include <stdckdint.h>

#define NO_DIGIT 36

/* Takes 0x, 0o, 0b or 0 off, and returns the base that it stands for. */
static int take_base(const char **at)
{
    if ((*at)[0] != '0' || !(*at)[1])
        return 10;
    char letter = (char)((*at)[1] | 0x20);
    bool has_letter = letter == 'x' || letter == 'o' || letter == 'b';
    *at += has_letter ? 2 : 1;
    return letter == 'x' ? 16 : letter == 'b' ? 2 : 8;
}

static int digit_of(char c)
{
    if (c >= '0' && c <= '9')
        return c - '0';
    char lower = (char)(c | 0x20);
    return lower >= 'a' && lower <= 'z' ? lower - 'a' + 10 : NO_DIGIT;
}

static err read_digits(const char *text, int base, uint64_t most, uint64_t *ret_number)
{
    const char *at = text;
    bool underscores = base == 0, over = false;
    uint64_t number = 0;
    if (base == 0)
        base = take_base(&at);
    if (!*at)
        return ERR_SYNTAX;
    for (; *at; at++) {
        if (*at == '_' && underscores && at > text && digit_of(at[1]) != NO_DIGIT)
            continue;
        int digit = digit_of(*at);
        if (digit >= base)
            return ERR_SYNTAX;
        over = over || number > (most - (uint64_t)digit) / (uint64_t)base;
        number = number * (uint64_t)base + (uint64_t)digit;
    }
    if (over)
        return ERR_LIMIT;
    *ret_number = number;
    return OK;
}

err number_read_signed(const char *text, int base, int64_t *ret_number)
{
    bool negative = *text == '-';
    uint64_t number;
    TRY(read_digits(text + (negative || *text == '+'), base, (uint64_t)INT64_MAX + negative,
                    &number));
    *ret_number = (int64_t)(negative ? 0 - number : number);
    return OK;
}

err number_read_unsigned(const char *text, int base, uint64_t *ret_number)
{
    return read_digits(text, base, UINT64_MAX, ret_number);
}

bool number_take(struct bytes *text, unsigned base, uint64_t max, uint64_t *ret_number)
{
    uint64_t number = 0;
    size_t len = 0;
    for (; len < text->len; len++) {
        unsigned digit = (unsigned)digit_of((char)text->data[len]);
        if (digit >= base)
            break;
        if (ckd_mul(&number, number, base) || ckd_add(&number, number, digit))
            return false;
    }
    if (len == 0 || number > max)
        return false;
    *text = bytes_skip(*text, len);
    *ret_number = number;
    return true;
}

bool number_from_bytes(struct bytes text, unsigned base, uint64_t max, uint64_t *ret_number)
{
    uint64_t number;
    if (!number_take(&text, base, max, &number) || text.len)
        return false;
    *ret_number = number;
    return true;
}

bool number_from_name(const char *name, size_t digits, uint64_t *ret_number)
{
    return strspn(name, "0123456789abcdef") >= digits &&
           number_from_bytes(bytes_of(name, digits), 16, UINT64_MAX, ret_number);
}

bool bool_from_bytes(struct bytes text, bool *ret_value)
{
    static const char *const yes[] = {"1", "t", "T", "true", "True", "TRUE"};
    static const char *const no[] = {"0", "f", "F", "false", "False", "FALSE"};
    for (size_t i = 0; i < COUNT(yes); i++) {
        bool is_yes = bytes_equal(text, bytes_str(yes[i]));
        if (is_yes || bytes_equal(text, bytes_str(no[i]))) {
            *ret_value = is_yes;
            return true;
        }
    }
    return false;
}

char *number_put(char *at, uint64_t number)
{
    char digits[NUMBER_DECIMALS_MAX], *end = digits + sizeof(digits), *first = end;
    do
        *--first = (char)('0' + number % 10);
    while (number /= 10);
    return mempcpy(at, first, (size_t)(end - first));
}

char *number_put_signed(char *at, int64_t number)
{
    if (number >= 0)
        return number_put(at, (uint64_t)number);
    *at++ = '-';
    return number_put(at, -(uint64_t)number);
}
