"""Counts the words of the topic `lines` into a table, exactly once.

hamlet topic create counts --table --folder FOLDER
python3 spark_word_count.py FOLDER counts CHECKPOINTS
"""

import sys

from pyspark.sql import SparkSession

from hamlet_spark import Hamlet, Sink

folder, table, checkpoints = sys.argv[1:]
settings = SparkSession.builder.config("spark.sql.shuffle.partitions", 2).config("spark.ui.enabled", False)
spark = settings.getOrCreate()
spark.dataSource.register(Hamlet)
lines = spark.readStream.format("hamlet").load(folder=folder, topic="lines")
words = lines.selectExpr(r"explode(split(string(value), '\\s+')) as key").where("key != ''")
counts = words.groupBy("key").count().withColumnRenamed("count", "value")
query = counts.writeStream.foreachBatch(Sink(folder, table)).outputMode("update")
query.start(checkpointLocation=checkpoints).awaitTermination()
