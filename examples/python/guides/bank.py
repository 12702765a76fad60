import libraft
from libraft.sqlite import CommandError, Database, SqliteStateMachine


class Bank(SqliteStateMachine):
    schema = """
        CREATE TABLE accounts(name TEXT PRIMARY KEY, cents INTEGER CHECK (cents >= 0));
        INSERT INTO accounts VALUES ('alice', 1000);
    """

    def execute(self, connection, command):
        sql = "UPDATE accounts SET cents = cents - :cents WHERE name = :name RETURNING cents"
        [(balance,)] = connection.execute(sql, command)
        return balance


if __name__ == "__main__":
    with libraft.Node.open(cluster="bank", node_id=1, directory="bank-data/raft") as node:
        machine = Bank("bank-data/bank.db")
        bank = Database(node.start_group(1, machine, initial_members={1: "127.0.0.1:0"}), machine)
        bank.propose({"name": "alice", "cents": 300}, idempotency_key="order-17")
        try:
            bank.propose({"name": "alice", "cents": 5000})
        except CommandError as error:
            print(error.type_name)
        with bank.read() as connection:
            print(connection.execute("SELECT * FROM accounts").fetchall())
