/* A bad sample for the gates: a warning without an identifier, and one that has no remedy. */
void warn(void)
{
    LOGW("something is wrong", LOG_STR("path", ")"));
    LOGE("something else is wrong", LOG_PROBLEM("unheard-of"));
}
