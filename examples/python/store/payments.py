from libraft.store import Operation


def transfer(store, request_id, payer, payee, cents):
    """Moves money once for each `request_id`, and returns the payer's new balance."""
    if not request_id:
        raise ValueError("without a request id, a retry would move the money again")
    result = store.txn(
        then=[
            Operation.increment(f"balances/{payer}", -cents),
            Operation.increment(f"balances/{payee}", cents),
        ],
        idempotency_key=request_id,
    )
    return result.results[0]
