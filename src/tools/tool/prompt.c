#include "tool/prompt.h"

#include <signal.h>
#include <stdio.h>
#include <termios.h>
#include <unistd.h>

#define LINE_BYTES_MAX 4096
#define SIGNAL_COUNT   3

static const int ending_signals[SIGNAL_COUNT] = {SIGINT, SIGQUIT, SIGTERM};
static struct termios with_echo;

/* Without this, Ctrl-C at the prompt would leave the terminal without echo. */
static void restore_and_end(int number)
{
    (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &with_echo);
    (void)raise(number);
}

static void echo_off(struct sigaction ret_before[SIGNAL_COUNT])
{
    const struct sigaction action = {.sa_handler = restore_and_end, .sa_flags = (int)SA_RESETHAND};
    struct termios quiet = with_echo;
    quiet.c_lflag &= ~(tcflag_t)ECHO;
    for (unsigned i = 0; i < SIGNAL_COUNT; i++)
        (void)sigaction(ending_signals[i], &action, &ret_before[i]);
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &quiet);
}

static void echo_on(const struct sigaction before[SIGNAL_COUNT])
{
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &with_echo);
    for (unsigned i = 0; i < SIGNAL_COUNT; i++)
        (void)sigaction(ending_signals[i], &before[i], NULL);
}

const char *prompt_secret(struct arena *arena, const char *prompt)
{
    char *line = arena_alloc(arena, LINE_BYTES_MAX);
    struct sigaction before[SIGNAL_COUNT];
    bool terminal = tcgetattr(STDIN_FILENO, &with_echo) == 0;
    if (terminal)
        echo_off(before);
    (void)fputs(prompt, stdout);
    (void)fflush(stdout);
    if (!fgets(line, LINE_BYTES_MAX, stdin))
        line[0] = 0;
    if (terminal)
        echo_on(before);
    (void)putchar('\n');
    line[strcspn(line, "\r\n")] = 0;
    return line;
}
