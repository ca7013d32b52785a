# Copy this folder anywhere and run make. It needs the package libcoracle-dev.
CFLAGS += -Wall -Wextra $(shell pkg-config --cflags coracle)
LDLIBS += $(shell pkg-config --libs coracle)

all: lock watch election
