/* A state machine's legal moves: for each state, the set of the states that may follow it.
 *
 *     static const unsigned moves[] = {[IDLE] = MOVE_TO(BUSY), [BUSY] = MOVE_TO(IDLE)};
 *     DCHECK(move_is_legal(moves, self->state, next));
 */
#pragma once

#define MOVE_TO(state) (1u << (state))

static inline bool move_is_legal(const unsigned *moves, unsigned from, unsigned to)
{
    return moves[from] & MOVE_TO(to);
}
