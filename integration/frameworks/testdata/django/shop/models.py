"""The table that the test creates."""

from django.db import models


class Done(models.Model):
    pk = models.CompositePrimaryKey("id", "release")
    id: models.IntegerField[int, int] = models.IntegerField()
    release: models.TextField[str, str] = models.TextField()

    class Meta:
        db_table = "done"
        managed = False
