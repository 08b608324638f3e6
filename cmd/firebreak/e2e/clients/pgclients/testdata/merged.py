"""Prints what SQLAlchemy and asyncpg read from the database merged: merged.py URL"""

import asyncio
import sys

import asyncpg
from sqlalchemy import MetaData, Table, create_engine, exists, func, select
from sqlalchemy.ext.automap import automap_base
from sqlalchemy.orm import Session

url = sys.argv[1]
engine = create_engine(url.replace("postgres:", "postgresql+psycopg:"))
tables = MetaData()
vms = Table("vms", tables, autoload_with=engine)
Table("places", tables, autoload_with=engine)
mapped = automap_base(metadata=tables)
mapped.prepare()

with Session(engine) as session:
    print("count:", session.scalar(select(func.count()).select_from(vms)))
    print("exists:", session.scalar(select(exists().where(vms.c.app == "app21"))))
    print("regions:", session.execute(select(vms.c.region, func.count()).group_by(vms.c.region).order_by(vms.c.region)).all())
    print("copies:", sorted(place.fleet_region for place in session.query(mapped.classes.places).filter_by(region="europe").all()))


async def main():
    conn = await asyncpg.connect(url)
    print("value:", await conn.fetchval("SELECT site FROM hosts WHERE name = $1", "nrt-h1"))
    print("one region:", await conn.fetchval("SELECT count(*) FROM vms WHERE region = $1", "iad"))
    print("two regions:", await conn.fetchval("SELECT count(*) FROM vms WHERE region = ANY($1)", ["ams", "nrt"]))
    await conn.close()


asyncio.run(main())
