"""Learns from the archive how many passengers a bus will have in ten minutes, and then scores new readings.

    signalbox spark --stream job.py
    spark-submit --py-files job.py predict_load.py ARCHIVE... --output FOLDER
"""
import argparse
import sys

from job import LivePipeline
from pyspark.ml import Pipeline
from pyspark.ml.feature import StringIndexer, VectorAssembler
from pyspark.ml.regression import DecisionTreeRegressor
from pyspark.sql import DataFrame, functions as F

AHEAD = 10  # minutes


def with_features(readings: DataFrame) -> DataFrame:
    """Uses nothing but the reading itself, so it works on a stream too."""
    return readings.dropna(subset=["passengers"]).select(
        "time", "bus_id", "route", "passengers", F.dayofweek("time").alias("weekday"),
        (F.hour("time") * 60 + F.minute("time")).alias("minute_of_day"))


def with_change(rows: DataFrame) -> DataFrame:
    """Keeps each bus's last reading of a minute, with the change in passengers that followed."""
    minute = F.floor(F.unix_timestamp("time") / 60).alias("minute")
    last = F.max_by(F.struct(*rows.drop("bus_id").columns), "time").alias("last")
    now = rows.groupBy("bus_id", minute).agg(last).select("bus_id", "minute", "last.*")
    later = now.select("bus_id", (F.col("minute") - AHEAD).alias("minute"), F.col("passengers").alias("later"))
    return now.join(later, ["bus_id", "minute"]).withColumn("change", F.col("later") - F.col("passengers"))


parser = argparse.ArgumentParser(usage=__doc__)
parser.add_argument("archives", nargs="+")
parser.add_argument("--output", required=True, help="the folder for the predictions, as Parquet")
parser.add_argument("--once", action="store_true", help="score what the archives have, and exit")
args = parser.parse_args()
fleet = LivePipeline(args.archives)

examples = with_change(with_features(fleet.readings("bus"))).cache()
cut = examples.agg(F.percentile_approx("minute", 0.8)).collect()[0][0] or 0
earlier, later = examples.where(F.col("minute") + AHEAD < cut), examples.where(F.col("minute") >= cut)
if earlier.isEmpty():
    sys.exit(f"the archives need more than {AHEAD} minutes of readings to learn from")
model = Pipeline(stages=[
    StringIndexer(inputCol="route", outputCol="route_number", handleInvalid="keep"),
    VectorAssembler(inputCols=["route_number", "passengers", "weekday", "minute_of_day"], outputCol="features"),
    DecisionTreeRegressor(labelCol="change", maxDepth=8, maxBins=1024),  # at least a bin for each route
]).fit(earlier)

error, unchanged = model.transform(later).agg(
    F.avg(F.abs(F.col("prediction") - F.col("change"))), F.avg(F.abs("change"))).collect()[0]
print(f'mean error on later data: model {error:.2f} passengers, "same as now" {unchanged:.2f}', flush=True)

expected = F.greatest(F.col("passengers") + F.col("prediction"), F.lit(0)).alias("expected")
scored = model.transform(with_features(fleet.live_readings("bus"))).select("time", "bus_id", "passengers", expected)
query = scored.writeStream.format("parquet").option("checkpointLocation", args.output + "/_checkpoint")
query = query.trigger(availableNow=True) if args.once else query.trigger(processingTime="10 seconds")
query.start(args.output).awaitTermination()
