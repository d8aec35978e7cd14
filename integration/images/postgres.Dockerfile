# PostgreSQL from a Debian, for scripts/images.sh. As in the public image, POSTGRES_USER and
# POSTGRES_PASSWORD give a superuser, who has a database of the same name.
ARG BASE
FROM ${BASE}
RUN mkdir /etc/postgresql-common \
	&& echo 'create_main_cluster = false' > /etc/postgresql-common/createcluster.conf \
	&& apt-get update -qq \
	&& apt-get install -y -qq --no-install-recommends -o Dpkg::Options::=--force-confold postgresql \
	&& rm -rf /var/lib/apt/lists/* \
	&& ln -s /usr/lib/postgresql/*/bin /usr/lib/postgresql/bin
COPY postgres.sh /usr/local/bin/
ENV PATH=/usr/lib/postgresql/bin:$PATH PGDATA=/var/lib/postgresql/data
USER postgres
VOLUME /var/lib/postgresql
EXPOSE 5432
STOPSIGNAL SIGINT
CMD ["postgres.sh"]
