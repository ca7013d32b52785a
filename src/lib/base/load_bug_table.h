/* The planted bugs that show only under load: X(name, what goes wrong). See bug.h. */

X(stale_write_fails, "a write fails if a change of roles has overtaken it")
X(credit_by_age, "a modest client waits behind all older requests, and all small ones")
X(full_window_counts, "a hung follower's empty queue hides a narrow link to the other")
X(bodies_take_no_turn, "HTTP bodies are served at once, whatever memory they take")
X(txn_unmeasured, "a transaction is decoded before its size is known")
